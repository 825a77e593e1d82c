package route53

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/route53/route53api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
)

const someVPC = "vpc-0123456789abcdef0"

func withVPCs(d *Deps) {
	d.Region, d.HasVPC = "us-east-1", func(context.Context, string, string) (bool, error) { return true, nil }
}

func TestOneZoneOfANameInAVPC(t *testing.T) {
	c := newCloud(t)
	s := c.node("n1", withVPCs)
	var made atomic.Int32
	var racers sync.WaitGroup
	for i := range 8 {
		racers.Go(func() {
			_, err := s.CreateHostedZone(t.Context(), call(alice), &api.CreateHostedZoneRequest{
				Name: new("corp"), CallerReference: new(fmt.Sprint(i)), VPC: &api.VPC{VPCId: new(someVPC)},
			})
			if !hasCode(err, api.CodeConflictingDomainExists) && assert.NoError(t, err) {
				made.Add(1)
			}
		})
	}
	racers.Wait()
	assert.EqualValues(t, 1, made.Load())
	left, err := s.removeAccount(t.Context(), alice)
	require.NoError(t, err)
	assert.Zero(t, left)
	assert.Empty(t, c.keys(Bucket, ""))
}

func TestZoneOfAService(t *testing.T) {
	c := newCloud(t)
	s, ctx := c.node("n1", withVPCs), t.Context()
	zone := route53api.Zone{Account: alice, Reference: "ns-1", Name: "local", VPC: someVPC, Principal: "a.test"}
	id, err := s.EnsureZone(ctx, zone)
	require.NoError(t, err)
	again, err := s.EnsureZone(ctx, zone)
	require.NoError(t, err)
	assert.Equal(t, id, again)
	set := func(top string, names ...string) (have []string) {
		require.NoError(t, s.SetRecords(ctx, alice, id, top, views(names, func(name string) route53api.Record {
			return route53api.Record{Name: name, Type: "A", Values: []string{"10.0.0.1"}, SetID: "one"}
		})))
		return views(listRecords(t, s, alice, id)[2:], func(rr api.ResourceRecordSet) string { return *rr.Name })
	}
	assert.Len(t, set("local", "web.local", "a.web.local", "web-2.local", "webs.local"), 4)
	assert.Equal(t, []string{"web-2.local.", "b.web.local.", "webs.local."}, set("web.local", "b.web.local"))
	before := c.keys(Bucket, zoneKey(alice, id))
	set("web.local", "b.web.local")
	assert.Equal(t, before, c.keys(Bucket, zoneKey(alice, id)), "the same records write nothing")

	_, err = s.DeleteHostedZone(ctx, call(alice), &api.DeleteHostedZoneRequest{Id: &id})
	requireCode(t, "AccessDenied", err)
	require.NoError(t, errors.Join(s.DeleteZone(ctx, alice, id), s.DeleteZone(ctx, alice, id)))
	assert.Empty(t, c.keys(Bucket, claimPrefix(someVPC)))
}

func TestListHostedZonesByVPC_ReadsOnlyThePage(t *testing.T) {
	s := newCloud(t).node("n1", withVPCs)
	var ids []string
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		zone := route53api.Zone{Account: alice, Reference: name, Name: name, VPC: someVPC, Principal: "a.test"}
		id, err := s.EnsureZone(t.Context(), zone)
		require.NoError(t, err)
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range []string{ids[0], ids[4]} {
		_, err := s.deps.Bucket.Put(t.Context(), zoneKey(alice, id), []byte("unreadable"))
		require.NoError(t, err)
	}
	require.NoError(t, s.deps.Bucket.Delete(t.Context(), zoneKey(alice, ids[2]))) // its claim stays
	out, err := s.ListHostedZonesByVPC(t.Context(), call(alice),
		&api.ListHostedZonesByVPCRequest{VPCId: new(someVPC), MaxItems: new("1"), NextToken: &ids[1]})
	require.NoError(t, err)
	require.Len(t, out.HostedZoneSummaries, 1)
	assert.Equal(t, &ids[1], out.HostedZoneSummaries[0].HostedZoneId)
	assert.Equal(t, &ids[3], out.NextToken)
}
