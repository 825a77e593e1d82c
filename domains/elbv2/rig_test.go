package elbv2

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const (
	account  = "000000000001"
	interval = 30 * time.Second
)

// rig is the service with a real store and EC2, without a leader. Its account has the balancers $alb and $nlb, their
// groups $http and $tcp, and the listener $listener.
type rig struct {
	*Service
	t     *testing.T
	call  *aws.Call
	table []aws.Operation
	vars  map[string]string
	cloud *fakeFleet
	locks *kvstore.Bucket
}

type someCertificates struct{ acmapi.Certificates }

func (someCertificates) KeyPair(_ context.Context, _, arn string) (pair acmapi.KeyPair, err error) {
	if !strings.HasPrefix(arn, "cert") {
		return pair, acmapi.ErrNotFound
	}
	return acmapi.KeyPair{Key: []byte("pem")}, nil
}

func (someCertificates) Watch(ctx context.Context, _ func()) error {
	<-ctx.Done()
	return ctx.Err()
}

func withRig(t *testing.T, test func(*rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		sealer, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), "key")
		require.NoError(t, err)
		networks := ec2.New(ec2.Deps{Bucket: kvstore.Open(js, ec2api.Bucket), Sealer: sealer, Region: "r-1", BaseDomain: "test",
			Zones: []string{"a", "b", "c"}, PublicPool: []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")},
			IPv6Pool: []netip.Prefix{netip.MustParsePrefix("2001:db8::/56")}})
		bucket := kvstore.Open(js, Bucket)
		r := &rig{t: t, call: &aws.Call{Account: account, Region: "r-1"}, vars: map[string]string{},
			cloud: newFakeFleet(), locks: kvstore.OpenSyncBucket(js)}
		t.Cleanup(r.cloud.Close)
		r.Service = New(Deps{
			Host: domainapi.Host{Bucket: func(string) *kvstore.Bucket { return bucket }, Sealer: sealer, Region: "r-1",
				BaseDomain: "test", Log: slog.New(slog.DiscardHandler), Calls: &awstest.Invoker{},
				FormatEnabled: func(formats.Feature) bool { return true }},
			Networks: networks, NetworksCan: func(netdriver.Capability) bool { return true }, Machines: r.cloud,
			Certificates: someCertificates{}, RepairInterval: interval, CPUs: 1,
		})
		r.table = append(r.operations(), networks.Domain().Operations...)
		var running sync.WaitGroup
		running.Go(func() { _ = networks.Run(t.Context()) })
		running.Go(func() { _ = r.records.Run(t.Context()) })
		t.Cleanup(running.Wait)
		r.script("setup.txt")
		test(r)
	})
}

var (
	bareWord = regexp.MustCompile(`"(\\.|[^"])*"|[^\s"{}\[\],:]+`)
	literal  = regexp.MustCompile(`^(".*|-?\d+|true|false)$`)
)

func (r *rig) expand(text string) string {
	return os.Expand(text, func(name string) string { return r.vars[name] })
}

// do runs "Operation members", where members are JSON in which words need no quotes. It returns the response as JSON
// without quotes, or "!" and the error.
func (r *rig) do(line string) string {
	name, members, _ := strings.Cut(line, " ")
	op := r.table[slices.IndexFunc(r.table, func(o aws.Operation) bool { return o.Name == name })]
	members = bareWord.ReplaceAllStringFunc(members, func(word string) string {
		if literal.MatchString(word) {
			return word
		}
		return strconv.Quote(r.expand(word))
	})
	in, decoder := op.NewInput(), json.NewDecoder(strings.NewReader("{"+members+"}"))
	decoder.DisallowUnknownFields()
	require.NoError(r.t, decoder.Decode(in), line)
	out, err := op.Handler(r.t.Context(), r.call, in)
	if err != nil {
		return "!" + err.Error()
	}
	encoded, err := json.Marshal(out)
	require.NoError(r.t, err)
	return strings.ReplaceAll(string(encoded), `"`, "")
}

// step runs "call => expectation": a regular expression that begins with "!" for an error, or "name=Member" to keep a
// member of the response. A call without one must succeed.
func (r *rig) step(format string, args ...any) {
	r.t.Helper()
	line := fmt.Sprintf(format, args...)
	call, want, _ := strings.Cut(line, " => ")
	got := r.do(call)
	assert.Equal(r.t, strings.HasPrefix(want, "!"), strings.HasPrefix(got, "!"), "%s\n%s", line, got)
	if name, member, keeps := strings.Cut(want, "="); keeps {
		m := regexp.MustCompile(`\b` + member + `:([^,}]+)`).FindStringSubmatch(got)
		require.NotNil(r.t, m, "%s\n%s", line, got)
		r.vars[name] = m[1]
		return
	}
	assert.Regexp(r.t, r.expand(want), got, line)
}

func (r *rig) script(file string) {
	text, err := os.ReadFile(filepath.Join("testdata", file))
	require.NoError(r.t, err)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			r.step("%s", line)
		}
	}
}

func (r *rig) interfaces() []*ec2api.Interface {
	all, err := r.deps.Networks.Provided(r.t.Context(), elbv2api.Requester)
	require.NoError(r.t, err)
	return all
}
