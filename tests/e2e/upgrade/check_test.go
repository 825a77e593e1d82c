package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	firstRelease = "e1e116e"
	denyRegions  = `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":"ec2:DetachVolume","Resource":"arn:aws:ec2:*:*:volume/*"},
		{"Effect":"Deny","Action":"iam:*","Resource":"*",
		"Condition":{"StringNotEquals":{"aws:RequestedRegion":"eu-west-1"}}}]}`
)

// startRecorded runs a release on the data directory that was recorded with it. Commands use this release.
func startRecorded(t *testing.T, release string) single {
	dir := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	archive := filepath.Join("../../conformance/testdata/releases", release, "data.tar.gz")
	out, err := exec.Command("tar", "--no-same-owner", "-xzf", archive, "-C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	n := startSingle(t, testkit.Must(process.ReleaseBinary(t.Context(), release))(t), dir)
	install(t, n.program, current)
	return n
}

// check returns the resources of each step that applies.
func (s single) check(t *testing.T, release string) map[string]string {
	var report struct {
		From  string
		Steps []struct {
			Name      string
			Resources []string
		}
	}
	require.NoError(t, json.Unmarshal([]byte(run(t, s.Node, "upgrade", "check", "--output", "json")), &report))
	assert.Equal(t, process.ReleaseVersion(release), report.From)
	steps := map[string]string{}
	for _, step := range report.Steps {
		steps[step.Name] = strings.Join(step.Resources, "\n")
	}
	return steps
}

func addRestrictedUser(api *iam.IAM, name string) error {
	if _, err := api.CreateUser(&iam.CreateUserInput{UserName: &name}); err != nil {
		return err
	}
	policy := &iam.PutUserPolicyInput{UserName: &name, PolicyName: new("regions"), PolicyDocument: new(denyRegions)}
	if _, err := api.PutUserPolicy(policy); err != nil {
		return err
	}
	managed := &iam.AttachUserPolicyInput{UserName: &name, PolicyArn: new("arn:aws:iam::aws:policy/ReadOnlyAccess")}
	_, err := api.AttachUserPolicy(managed)
	return err
}

// checkRecorded checks a release's cloud before and after adding resources that need steps.
func checkRecorded(t *testing.T, release string) (single, map[string]string) {
	n := startRecorded(t, release)
	streams := func() []string { return testkit.Must(filepath.Glob(n.Dir + "/nats/jetstream/*/streams/*"))(t) }
	before := streams()
	require.NotEmpty(t, before)
	assert.NotContains(t, n.check(t, release), "deny-region")

	api := iam.New(n.Session())
	require.NoError(t, addRestrictedUser(api, "restricted"))
	testkit.Must(api.CreateOpenIDConnectProvider(&iam.CreateOpenIDConnectProviderInput{
		Url: new("https://127.0.0.1"), ThumbprintList: []*string{new(strings.Repeat("a", 40))},
	}))(t)
	steps := n.check(t, release)
	t.Log(run(t, n.Node, "upgrade", "check"))
	assert.Equal(t, n.Account+" user restricted", steps["deny-region"])
	assert.Contains(t, steps["managed-policies"], "user/restricted")
	assert.Contains(t, steps["ec2-resources"], "user/restricted")
	for _, absent := range []string{"ceph-health", "nats-accounts", "clocks", "mariadb-restart", "single-roles"} {
		assert.NotContains(t, steps, absent)
	}
	assert.Equal(t, before, streams())
	return n, steps
}

func TestCheck_FromLastRelease(t *testing.T) {
	n, steps := checkRecorded(t, process.LastRelease)
	assert.Contains(t, steps["lambda-memory"], " function ")
	assert.NotContains(t, steps, "postgres-restart")
	assert.NotContains(t, steps, "private-endpoints")
	assert.Equal(t, 2, n.Spinifex("upgrade", "check", "--from", "yesterday").Status)

	// Without a hold, the upgrade is final at the first start.
	n.Stop()
	n.startWith(t, current)
	assert.Empty(t, n.check(t, ""))
	from := process.ReleaseVersion(process.LastRelease)
	assert.Contains(t, run(t, n.Node, "upgrade", "check", "--from", from), "deny-region")
}

func TestCheck_FromBaseline(t *testing.T) {
	testkit.RequireFull(t)
	_, steps := checkRecorded(t, process.BaselineRelease)
	for name, resource := range map[string]string{
		"postgres-restart":  "database orders",
		"alb-restarts":      "loadbalancer/app/application",
		"eks-versions":      "cluster/prod",
		"secret-backups":    "app/password",
		"private-endpoints": "127.0.0.1:443",
	} {
		assert.Contains(t, steps[name], resource, name)
	}
	assert.NotContains(t, steps["alb-restarts"], "loadbalancer/net/")
}

func TestCheck_FromFirstRelease(t *testing.T) {
	testkit.RequireFull(t)
	_, steps := checkRecorded(t, firstRelease)
	assert.Contains(t, steps, "store-check")
	assert.NotContains(t, steps, "sealing-key")
}

func TestCheck_ManyPrincipals(t *testing.T) {
	testkit.RequireFull(t)
	n := startRecorded(t, process.LastRelease)
	api := iam.New(n.Session())
	var creating errgroup.Group
	creating.SetLimit(4)
	for i := range 2000 {
		creating.Go(func() error { return addRestrictedUser(api, fmt.Sprint("user", i)) })
	}
	require.NoError(t, creating.Wait())
	start := time.Now()
	printed := run(t, n.Node, "upgrade", "check")
	t.Log("the check took", time.Since(start))
	assert.Contains(t, printed, "and 1990 more")
	assert.Less(t, strings.Count(printed, "\n"), 150)
}
