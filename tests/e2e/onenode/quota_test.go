package onenode

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// quotaLine is a line of "quota ls".
type quotaLine struct {
	Dimension, From       string
	Used, Reserved, Limit int64
	Enforced              bool
}

func zonesQuota(t *testing.T, n *cloud.Node) quotaLine {
	t.Helper()
	out := n.Spinifex("quota", "ls", "000000000001", "--output", "json")
	require.Equal(t, 0, out.Status, out.Stderr)
	var lines []quotaLine
	require.NoError(t, json.Unmarshal([]byte(out.Stdout), &lines))
	for _, l := range lines {
		if l.Dimension == "route53.hosted-zones" {
			return l
		}
	}
	t.Fatalf("no line of hosted zones in %s", out.Stdout)
	return quotaLine{}
}

// TestParallelCreatesComeToTheQuotaExactly makes 200 hosted zones at once against a quota of 50.
func TestParallelCreatesComeToTheQuotaExactly(t *testing.T) {
	t.Parallel()
	n := cloud.New(t, cloud.Options{Binary: binary})
	n.WriteConfig(n.Config() + "\n[quota]\nmode = \"enforce\"\nlimits = \"route53.hosted-zones=50\"\n")
	n.Start()
	n.WaitReady()
	client := route53.New(n.Session())
	var mu sync.Mutex
	codes := map[string]int{}
	var made []*string
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			out, err := client.CreateHostedZone(&route53.CreateHostedZoneInput{
				Name: aws.String(fmt.Sprintf("z%d.quota.test", i)), CallerReference: aws.String(fmt.Sprint("quota ", i)),
			})
			mu.Lock()
			defer mu.Unlock()
			if failed, ok := err.(awserr.RequestFailure); ok {
				codes[fmt.Sprint(failed.Code(), " ", failed.StatusCode())]++
				return
			}
			codes["made"]++
			made = append(made, out.HostedZone.Id)
		})
	}
	wg.Wait()
	assert.Equal(t, map[string]int{"made": 50, fmt.Sprint("TooManyHostedZones ", http.StatusBadRequest): 150}, codes)
	counted := func(used int64) { // a reservation that an overloaded gateway could not settle stays until it expires
		testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
			l := zonesQuota(t, n)
			return l == quotaLine{Dimension: "route53.hosted-zones", From: "configuration", Used: used, Limit: 50, Enforced: true}, fmt.Sprintf("%+v", l)
		})
	}
	counted(50)

	// One deleted makes room for one; a limit of the account's own counts at once.
	_, err := client.DeleteHostedZone(&route53.DeleteHostedZoneInput{Id: made[0]})
	require.NoError(t, err)
	counted(49)
	create := func(name string) error {
		_, err := client.CreateHostedZone(&route53.CreateHostedZoneInput{Name: &name, CallerReference: &name})
		return err
	}
	require.NoError(t, create("again.quota.test"))
	require.ErrorContains(t, create("more.quota.test"), "TooManyHostedZones: The account has reached the limit of 50 hosted zones.")
	out := n.Spinifex("quota", "set", "000000000001", "route53.hosted-zones", "51", "--reason", "a new customer")
	require.Equal(t, 0, out.Status, out.Stderr)
	require.NoError(t, create("more.quota.test"))
	out = n.Spinifex("quota", "set", "000000000001", "route53.zones", "51")
	assert.NotEqual(t, 0, out.Status)
	assert.Regexp(t, "valid quotas: .*route53.hosted-zones", out.Stderr)

	// What counts is what the gateway runs with, not what a command would read.
	n.WriteConfig(strings.Replace(n.Config(), "enforce", "off", 1))
	said := func() string { return n.Spinifex("quota", "set", "000000000001", "route53.hosted-zones", "-1").Stdout }
	assert.Equal(t, "route53.hosted-zones of account 000000000001: the limit is -1\n", said())
	n.Stop()
	n.Start()
	n.WaitReady()
	testkit.Eventually(t, 30*time.Second, func() (bool, string) {
		text := said()
		return strings.Contains(text, "limits are not enforced: set quota.mode"), text
	})
}
