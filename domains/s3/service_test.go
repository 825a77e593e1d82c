package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

const alice, bob = "111111111111", "222222222222"

func newTestService(t *testing.T) *Service {
	_, _, js := testkit.StartTestJetStream(t)
	host := domainapi.Host{Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) },
		Log: slog.New(slog.DiscardHandler), Blobs: files.New(t.TempDir(), nil), Calls: &awstest.Invoker{}}
	return New(host, index.New(host.Bucket(index.Bucket), index.Options{}))
}

func claimed(t *testing.T, s *Service, account, name string) *bucket {
	b, err := s.claim(t.Context(), &bucket{Name: name, Account: account})
	require.NoError(t, err)
	return b
}

func TestOneOfManyAccountsGetsAName(t *testing.T) {
	s := newTestService(t)
	holders := make([]string, 8)
	var group errgroup.Group
	for i := range holders {
		group.Go(func() error {
			b, err := s.claim(t.Context(), &bucket{Name: "wanted", Account: fmt.Sprintf("%012d", i)})
			if err == nil {
				holders[i] = b.Account
			}
			return err
		})
	}
	require.NoError(t, group.Wait())
	assert.Len(t, slices.Compact(holders), 1)
	stored, err := s.buckets.Bucket().Heads(t.Context(), "")
	require.NoError(t, err)
	assert.Len(t, stored, 2, "the record and the winner's entry")
}

func TestAnInterruptedDeletionFreesTheName(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	former := claimed(t, s, alice, "reused")
	require.NoError(t, s.index.Drop(ctx, former.ID))
	assert.Equal(t, bob, claimed(t, s, bob, "reused").Account)

	// Calls that were authorized on the former bucket do not reach the new one.
	require.ErrorIs(t, s.update(ctx, former, func(b *bucket) error { b.Policy = "late"; return nil }), index.ErrNoBucket)
	require.NoError(t, s.forget(ctx, former))
	assert.Equal(t, bob, claimed(t, s, alice, "reused").Account)
}

func TestTeardownTakesTheBucketsOfOneAccount(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	for _, account := range []string{alice, bob} {
		claimed(t, s, account, "of."+account)
		require.NoError(t, s.Deliver(ctx, s3api.Delivery{Account: account, Bucket: "of." + account, Key: "k"},
			strings.NewReader("x"), 1))
	}
	left, err := s.Domain().Account.Remove(ctx, alice)
	require.NoError(t, err)
	assert.Zero(t, left)
	all, err := s.allBuckets(ctx)
	require.NoError(t, err)
	require.Len(t, all, 1)
	assert.Equal(t, bob, all[0].Account)
	named := 0
	require.NoError(t, s.Domain().BlobOwners[0].Named(ctx, func(string) { named++ }))
	assert.Equal(t, 1, named)
}

func TestDeliveriesFollowTheBucketPolicy(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	b := claimed(t, s, alice, "logs")
	directory := iam.NewDirectory(s.host.Bucket(iam.Bucket), nil, nil)
	s.host.Calls = &awstest.Invoker{Permits: func(as aws.Identity) (aws.Permit, error) {
		return func(ctx context.Context, need aws.Permission, on aws.ResourcePolicy) error {
			return directory.Authorize(ctx, &aws.Authorization{
				Call:       &aws.Call{Account: as.Account, Principal: as.Service, Via: []string{as.Service}},
				Action:     need.Action,
				Resources:  []string{need.Resource},
				Policies:   map[string]aws.ResourcePolicy{need.Resource: on},
				Conditions: need.Conditions,
			})
		}, nil
	}}
	allowed := func() (accounts []string) {
		return slices.DeleteFunc([]string{alice, bob}, func(account string) bool {
			d := s3api.Delivery{Service: "logs.amazonaws.com", Account: account, Bucket: "logs", Key: "k"}
			return s.CheckDelivery(ctx, d) != nil
		})
	}
	assert.Equal(t, []string{alice}, allowed())
	for effect, want := range map[string][]string{"Allow": {alice, bob}, "Deny": {}} {
		require.NoError(t, s.update(ctx, b, func(b *bucket) error {
			b.Policy = `{"Statement":{"Effect":"` + effect + `","Principal":{"Service":"logs.amazonaws.com"},
				"Action":"s3:PutObject","Resource":"arn:aws:s3:::logs/*"}}`
			return nil
		}))
		assert.Equal(t, want, allowed())
	}
	for env, want := range map[string][]string{"dev": {alice}, "prod": {}} {
		require.NoError(t, s.update(ctx, b, func(b *bucket) error {
			b.Tags = map[string]string{"env": env}
			b.Policy = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:PutObject",
				"Resource":"arn:aws:s3:::logs/*","Condition":{"StringEquals":{"s3:BucketTag/env":"prod"}}}}`
			return nil
		}))
		assert.Equal(t, want, allowed())
	}
}

func TestReadsSurviveAnOverwrite(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	b := claimed(t, s, alice, "busy")
	old := index.Object{Key: "k", Size: 6}
	for i, text := range []string{"abc", "def"} {
		part, err := s.receive(ctx, objectKey{}, strings.NewReader(text), 3, expected{})
		require.NoError(t, err)
		part.Number = i + 1
		old.Parts = append(old.Parts, part)
	}
	_, err := s.index.Put(ctx, b.ID, b.Versioning, old, nil)
	require.NoError(t, err)
	r := &request{call: &aws.Call{}, bucket: b, object: old, keys: map[string][]string{},
		permit: func(context.Context, aws.Permission, aws.ResourcePolicy) error { return nil }}
	get := func() io.ReadCloser {
		out, err := s.getObject(ctx, r, &api.GetObjectRequest{Key: new("k")})
		require.NoError(t, err)
		return out.Body
	}
	begun := get()
	require.NoError(t, s.Deliver(ctx, s3api.Delivery{Account: alice, Bucket: "busy", Key: "k"}, strings.NewReader("new"), 3))
	require.NoError(t, errors.Join(iotest.TestReader(begun, []byte("abcdef")), begun.Close()))
	_, err = s.host.Blobs.Stat(ctx, old.Parts[1].Blob)
	require.ErrorIs(t, err, objectstore.ErrNotFound, "the last reader frees the blobs")

	late := get() // it has looked the old object up
	require.NoError(t, errors.Join(iotest.TestReader(late, []byte("new")), late.Close()))
}

// laggingKV is a replica that has seen no write yet.
type laggingKV struct{ index.KV }

func (laggingKV) Get(context.Context, string) (kvstore.Entry, error) {
	return kvstore.Entry{}, kvstore.ErrNotFound
}

func TestAStaleReadDoesNotFreeAName(t *testing.T) {
	s := newTestService(t)
	claimed(t, s, alice, "kept")
	s.index = index.New(laggingKV{s.host.Bucket(index.Bucket)}, index.Options{})
	assert.Equal(t, alice, claimed(t, s, bob, "kept").Account)
}

func TestAnUploadDoesNotGuessTheVersioningState(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	b := claimed(t, s, alice, "unreadable")
	_, err := s.buckets.Bucket().Batch(ctx, []kvstore.Write{{Key: bucketKey(b.Name), Value: []byte("damaged")}})
	require.NoError(t, err)
	_, err = s.commit(ctx, b, "k", index.Part{Blob: "s3/late"}, index.Attributes{}, nil, cause{})
	require.Error(t, err)
	_, err = s.index.Get(ctx, b.ID, "k", "")
	assert.ErrorIs(t, err, index.ErrNoKey)
}

func TestDeliver_KeepsBlobOfRejectedWrite(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	kv := btreetest.New()
	s.index = index.New(kv, index.Options{})
	b := claimed(t, s, alice, "logs")
	kv.RejectStoredWrite(kvsync.ErrUnavailable)
	delivery := s3api.Delivery{Account: alice, Bucket: b.Name, Key: "k"}
	require.Error(t, s.Deliver(ctx, delivery, strings.NewReader("x"), 1))
	o, err := s.index.Get(ctx, b.ID, "k", "")
	require.NoError(t, err)
	body, err := s.host.Blobs.Get(ctx, o.Parts[0].Blob, 0, 1)
	require.NoError(t, err)
	require.NoError(t, body.Close())
}
