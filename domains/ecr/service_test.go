package ecr

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecr/ecrapi"
	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/framed/framedtest"
)

const alice, bob = "000000000001", "000000000002"

// rig is a gateway's service, and the maintenance of another node with a clock of its own.
type rig struct {
	*Service
	t              *testing.T
	gateway, other *btreetest.KV
	leader         *maintenance
	now            time.Time
}

func newRig(t *testing.T) *rig {
	sealer, err := seal.New(make([]byte, seal.KeySize), "")
	require.NoError(t, err)
	blobs, _ := framedtest.New(t)
	kv, keys := btreetest.New(), kmstest.New()
	other := kv.Client()
	host := domainapi.Host{Region: "us-east-1", Sealer: sealer}
	host.FormatEnabled = func(formats.Feature) bool { return true }
	service := &Service{host: host, store: store{btree.NewTable(kv), blobs, keys, nil, nil}}
	service.confirmLeader = func(context.Context) error { return nil }
	leader := &maintenance{store: store{btree.NewTable(other), blobs, keys, nil, nil}}
	return &rig{service, t, kv, other, leader, time.Now()}
}

func (g *rig) create(account string) *repository {
	ctx := hosted.WithCaller(g.t.Context(), hosted.Caller{URL: "http://localhost:9999"})
	_, err := g.CreateRepository(ctx, &aws.Call{Account: account}, &api.CreateRepositoryRequest{RepositoryName: new("web")})
	require.NoError(g.t, err)
	r, err := g.repository(ctx, account, "web")
	require.NoError(g.t, err)
	return r
}

func (g *rig) begin(r *repository, parts ...string) *upload {
	u, err := g.beginUpload(g.t.Context(), r)
	require.NoError(g.t, err)
	for _, part := range parts {
		require.NoError(g.t, g.addPart(g.t.Context(), r, u, strings.NewReader(part), objectstore.UnknownSize))
	}
	return u
}

func (g *rig) layer(r *repository, parts ...string) string {
	digest := digestOf([]byte(strings.Join(parts, "")))
	require.NoError(g.t, g.finishUpload(g.t.Context(), r, g.begin(r, parts...), digest))
	return digest
}

// tryPush pushes an image whose configuration has two bytes.
func (g *rig) tryPush(r *repository, tag, config string) (*image, error) {
	i, _, err := g.putImage(g.t.Context(), r, imageID{tag: tag},
		fmt.Appendf(nil, `{"schemaVersion":2,"config":{"digest":%q,"size":2}}`, config), ociImage)
	return i, err
}

func (g *rig) push(r *repository, tag string, config ...string) string {
	i, err := g.tryPush(r, tag, g.layer(r, config...))
	require.NoError(g.t, err)
	return i.Digest
}

func (g *rig) index(r *repository, tag, child string) {
	_, _, err := g.putImage(g.t.Context(), r, imageID{tag: tag},
		fmt.Appendf(nil, `{"schemaVersion":2,"manifests":[{"digest":%q}]}`, child), ociIndex)
	require.NoError(g.t, err)
}

func (g *rig) after(d time.Duration) {
	g.now = g.now.Add(d)
	assert.NoError(g.t, g.leader.pass(g.t.Context(), g.now))
}

// stored checks that exactly the blobs in use are stored, and counts them.
func (g *rig) stored() int {
	var named, stored []string
	require.NoError(g.t, g.named(g.t.Context(), func(key string) { named = append(named, key) }))
	require.NoError(g.t, g.blobs.List(g.t.Context(), blobPrefix, func(b objectstore.Info) error {
		stored = append(stored, b.Key)
		return nil
	}))
	require.ElementsMatch(g.t, named, stored)
	return len(stored)
}

func TestContentIsStoredOnceAndGoesWithItsLastRepository(t *testing.T) {
	g := newRig(t)
	first, second := g.create(alice), g.create(bob)
	g.push(first, "v1", "{}")
	_, err := g.tryPush(second, "v1", digestOf([]byte("{}")))
	assert.Equal(t, "LayersNotFoundException", codeOf(err), "a digest gives no access")
	g.push(second, "v1", "{", "}")
	assert.Equal(t, 2, g.stored())
	g.begin(first, "unfinished")
	for i, account := range []string{alice, bob} {
		_, err := g.removeAccount(t.Context(), account)
		require.NoError(t, err)
		g.after(0)
		assert.Equal(t, 2-2*i, g.stored())
	}
	for row := range g.table.Rows(t.Context(), "", "\xff") {
		t.Errorf("%s is left", row.Key)
	}
}

func TestALifecyclePolicyFreesWhatNoIndexNeeds(t *testing.T) {
	g := newRig(t)
	r := g.create(alice)
	g.push(r, "v1", "v1")
	g.index(r, "v2", g.push(r, "", "v2"))
	pending := g.push(r, "", "v3")
	g.begin(r, "abandoned")
	_, err := g.PutLifecyclePolicy(t.Context(), r, &api.PutLifecyclePolicyRequest{LifecyclePolicyText: new(`{"rules":[{
		"rulePriority":1,"action":{"type":"expire"},"selection":{"tagStatus":"any","countType":"imageCountMoreThan","countNumber":1}}]}`)})
	require.NoError(t, err)
	keeps := func(tag string, count int) {
		images, err := g.images(t.Context(), r)
		require.NoError(t, err)
		assert.Equal(t, []string{tag}, allTags(images))
		assert.Len(t, images, count)
	}
	g.after(time.Minute)
	keeps("v2", 3)
	g.index(r, "v3", pending)
	for range 3 {
		g.after(2 * pushTime)
	}
	keeps("v3", 2)
	assert.Equal(t, 3, g.stored())
}

func TestAPushAndTheRemovalOfItsLayerNeverBothSucceed(t *testing.T) {
	for _, interruptPush := range []bool{false, true} {
		for step, interrupted := 1, true; interrupted; step++ {
			g := newRig(t)
			r := g.create(alice)
			digest := g.layer(r, "{}")
			g.after(0)
			pushErr := assert.AnError
			outer, inner, kv := func() { g.after(2 * pushTime) }, func() { _, pushErr = g.tryPush(r, "v1", digest) }, g.other
			if interruptPush {
				outer, inner, kv = inner, outer, g.gateway
			}
			requests := 0
			kv.Before = func(bool) error {
				if requests++; requests == step {
					inner()
				}
				return nil
			}
			outer()
			kv.Before, interrupted = nil, requests >= step
			_, err := g.link(t.Context(), r, digest)
			require.Equal(t, pushErr == nil, err == nil, "step %d: %v, %v", step, pushErr, err)
			g.stored()
		}
	}
}

func TestALayerThatAClientAskedForIsKept(t *testing.T) {
	g := newRig(t)
	r := g.create(alice)
	digest := g.layer(r, "{}")
	g.after(0)
	_, err := g.reserve(t.Context(), r, digest)
	require.NoError(t, err)
	for _, want := range []int{1, 0} {
		g.after(2 * pushTime)
		assert.Equal(t, want, g.stored())
	}
}

func TestAnUploadGoesOnAfterABrokenOrOvertakenPart(t *testing.T) {
	g, ctx := newRig(t), t.Context()
	r := g.create(alice)
	u := g.begin(r, "a")
	overtaken := *u
	assert.Error(t, g.addPart(ctx, r, u, io.MultiReader(strings.NewReader("x"), iotest.ErrReader(io.ErrUnexpectedEOF)), -1))
	require.NoError(t, g.addPart(ctx, r, u, strings.NewReader("b"), 1))
	assert.Equal(t, "InvalidLayerPartException", codeOf(g.addPart(ctx, r, &overtaken, strings.NewReader("y"), 1)))
	assert.Equal(t, "LimitExceededException", codeOf(g.addPart(ctx, r, u, strings.NewReader("z"), maxLayerBytes)))
	require.NoError(t, g.finishUpload(ctx, r, u, digestOf([]byte("ab"))))
	assert.Equal(t, 1, g.stored())
}

func TestANodePullsWhatADaemonHasResolved(t *testing.T) {
	g := newRig(t)
	r := g.create(alice)
	digest := g.push(r, "", "{}")
	g.index(r, "latest", digest)
	var denial error
	resolve := func(reference string) (*ecrapi.Image, error) {
		return g.Resolve(t.Context(), alice, reference, func(context.Context, aws.Permission, aws.ResourcePolicy) error { return denial })
	}
	for _, reference := range []string{
		"localhost:1/" + alice + "/web:any@" + digest, "localhost:9999/web", alice + ".dkr.ecr.us-east-1.amazonaws.com/web:latest",
	} {
		resolved, err := resolve(reference)
		require.NoError(t, err, reference)
		ref, err := name.ParseReference(resolved.Reference)
		require.NoError(t, err)
		pulled, err := remote.Image(ref, remote.WithTransport(resolved.Transport(g.blobs)))
		require.NoError(t, err)
		config, err := pulled.RawConfigFile()
		require.NoError(t, err)
		assert.Equal(t, "{}", string(config))
	}
	for _, reference := range []string{"web", "web:1.2", alice + "/web", "localhost:5000/web", "localhost:1/" + bob + "/web"} {
		_, err := resolve(reference)
		assert.ErrorIs(t, err, ecrapi.ErrOtherRegistry, reference)
	}
	_, err := resolve("localhost:1/" + alice + "/other")
	assert.Equal(t, "RepositoryNotFoundException", codeOf(err))
	denial = assert.AnError
	_, err = resolve("localhost:9999/web")
	assert.ErrorIs(t, err, denial)
}

func TestALoginExpires(t *testing.T) {
	g := newRig(t)
	sealed, err := g.sealToken(loginToken, token{Expires: time.Now().Add(-time.Second)})
	require.NoError(t, err)
	_, err = g.openToken(loginToken, sealed)
	assert.ErrorContains(t, err, "has expired")
}

func TestPush_StoredDespiteRejection(t *testing.T) {
	g := newRig(t)
	r := g.create(alice)
	config := g.layer(r, "{}")
	g.gateway.RejectStoredWrite(kvstore.ErrConflict)
	_, err := g.tryPush(r, "v1", config)
	require.NoError(t, err)

	u := g.begin(r)
	g.gateway.RejectStoredWrite(kvstore.ErrConflict)
	require.Error(t, g.addPart(t.Context(), r, u, strings.NewReader("part"), objectstore.UnknownSize))
	assert.Equal(t, 3, g.stored())
}
