package origin

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/eventbridge/scheduler"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/ssm"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/outbound"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func cloudWith(t *testing.T, buckets ...string) Cloud {
	server, _, _ := testkit.StartTestJetStream(t)
	conn := testkit.Must(messaging.Connect(t.Context(), messaging.Options{InProcess: server, Name: "test"}))(t)
	t.Cleanup(conn.Close)
	c := At(conn)
	for _, bucket := range buckets {
		testkit.Must(c.Open(bucket).KV(t.Context()))(t)
	}
	return c
}

// settle starts a daemon that finds an endpoint in each of the accounts, and returns the record.
func settle(t *testing.T, c Cloud, accounts ...string) *compat.Record {
	require.NoError(t, c.Settle(t.Context(), func(context.Context) (found []compat.Endpoint, _ error) {
		for _, account := range accounts {
			found = append(found, compat.Endpoint{Account: account})
		}
		return found, nil
	}))
	return testkit.Must(c.read(t.Context()))(t)
}

func TestSettle_NewCloudKeepsNothing(t *testing.T) {
	c := cloudWith(t, iam.Bucket)
	assert.Equal(t, &compat.Record{}, settle(t, c, "a"))
	testkit.Must(c.Open(scheduler.Bucket).KV(t.Context()))(t)
	assert.Equal(t, &compat.Record{}, settle(t, c, "a"))
}

func TestSettle_LastReleaseWithCeph(t *testing.T) {
	c := cloudWith(t, ssm.Bucket, scheduler.Bucket)
	testkit.Must(c.Open(cephapi.Bucket).Put(t.Context(), cephapi.StateKey, []byte("{}")))(t)
	r := settle(t, c, "a")
	assert.Equal(t, []compat.Behavior{
		compat.CephStop, compat.EarlierResponses, compat.LambdaLoops, compat.LenientStacks, compat.PolicyV1,
		compat.PolicyValues, compat.ProfileRegion, compat.SharedURLs, compat.TokenAudience,
	}, r.Kept)
	assert.Empty(t, r.Endpoints)
}

func TestSettle_FirstCompleteRecordWins(t *testing.T) {
	c := cloudWith(t, ssm.Bucket)
	require.Error(t, c.Settle(t.Context(), func(context.Context) ([]compat.Endpoint, error) {
		return nil, errors.New("unavailable")
	}))
	require.NoError(t, c.Settle(t.Context(), func(context.Context) ([]compat.Endpoint, error) {
		settle(t, c, "faster")
		return []compat.Endpoint{{Account: "slower"}}, nil
	}))
	require.NoError(t, formats.Enable(t.Context(), c.Open(messaging.NodesBucket), formats.Supported()))
	assert.Equal(t, []compat.Endpoint{{Account: "faster"}}, settle(t, c, "later").Endpoints)
}

func TestSettle_DetourThroughLastRelease(t *testing.T) {
	c := cloudWith(t, ssm.Bucket)
	settle(t, c, "a")
	features := formats.IntroducedBy(compat.Release8aa7bf09)
	require.NoError(t, formats.Enable(t.Context(), c.Open(messaging.NodesBucket), features))
	r := settle(t, c, "a")
	assert.Equal(t, []compat.Behavior{
		compat.EarlierResponses, compat.PolicyV1, compat.PolicyValues, compat.ProfileRegion, compat.TokenAudience,
	}, r.Kept)
	assert.Empty(t, r.Endpoints)
}

func TestAccountPart_RemovesEndpoints(t *testing.T) {
	c := cloudWith(t, ssm.Bucket)
	settle(t, c, "a", "b")
	testkit.Must(c.AccountPart().Remove(t.Context(), "a"))(t)
	assert.Equal(t, []compat.Endpoint{{Account: "b"}}, settle(t, c).Endpoints)
}

func TestPrivate_Registries(t *testing.T) {
	resolve := func(_ context.Context, name string) ([]netip.Addr, error) {
		addr, err := netip.ParseAddr(map[string]string{"public.test": "11.0.0.1", "site.test": "10.0.0.1"}[name])
		return []netip.Addr{addr}, err
	}
	guard := outbound.Guard{BaseDomain: "cloud.test", Network: outbound.Network{Resolve: resolve}}
	images := map[string][]string{"a": {
		"public.test/app", "site.test/app", "site.test/other", "down.test:5000/app", "10.0.0.2/app", "169.254.7.7/app",
		"1.dkr.ecr.us-east-1.cloud.test/app", "not a reference",
	}}
	var kept []string
	for _, e := range private(t.Context(), guard, expand(t.Context(), compat.Registry, images, registryAddresses)) {
		kept = append(kept, e.Address)
	}
	assert.Equal(t, []string{"10.0.0.2:443", "10.0.0.2:80", "down.test:5000", "site.test:443"}, kept)
}

func TestLimit_LargestAccountLoses(t *testing.T) {
	var all []compat.Endpoint
	for port := range 20_000 {
		all = append(all, compat.Endpoint{Account: "a", Use: compat.Issuer, Address: fmt.Sprint("site.test:", port)})
	}
	kept, accounts := limit(append(all, compat.Endpoint{Account: "b"}))
	assert.Equal(t, []string{"a"}, accounts)
	assert.Equal(t, "b", kept[0].Account)
	assert.NoError(t, compat.Create(t.Context(), cloudWith(t).Open(Bucket), &compat.Record{Endpoints: kept}))
}
