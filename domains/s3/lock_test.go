package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
)

// enableLock turns Object Lock on for the rig's bucket. A nil retention sets no default.
func (g *sseRig) enableLock(retention *api.DefaultRetention) {
	g.do(api.OpPutBucketVersioning, "", &api.PutBucketVersioningRequest{
		VersioningConfiguration: &api.VersioningConfiguration{Status: new("Enabled")},
	})
	c := &api.ObjectLockConfiguration{ObjectLockEnabled: new("Enabled")}
	if retention != nil {
		c.Rule = &api.ObjectLockRule{DefaultRetention: retention}
	}
	g.do(api.OpPutObjectLockConfiguration, "", &api.PutObjectLockConfigurationRequest{ObjectLockConfiguration: c})
}

var withChecksum = members{"ChecksumAlgorithm": "CRC32"}

func TestObjectLock_WaitsForTheUpgrade(t *testing.T) {
	g := newSSERig(t)
	g.upgraded = false
	create := &api.CreateBucketRequest{ObjectLockEnabledForBucket: new(true)}
	assert.Equal(t, "501 NotImplemented", g.code(api.OpCreateBucket, "", create))
	enable := &api.PutObjectLockConfigurationRequest{
		ObjectLockConfiguration: &api.ObjectLockConfiguration{ObjectLockEnabled: new("Enabled")},
	}
	assert.Equal(t, "501 NotImplemented", g.code(api.OpPutObjectLockConfiguration, "", enable))
}

func TestDefaultRetention_AppliesToEveryWrite(t *testing.T) {
	g := newSSERig(t)
	stale, err := g.bucket(t.Context(), "vault")
	require.NoError(t, err)
	stale.read = time.Now().Add(-time.Minute)
	upload := g.do(api.OpCreateMultipartUpload, "parts", &api.CreateMultipartUploadRequest{})
	g.enableLock(&api.DefaultRetention{Mode: new(index.Compliance), Years: new(int32(2))})

	assert.Equal(t, "400 InvalidRequest", g.code(api.OpPutObject, "put", putInput()), "no checksum")
	assert.Equal(t, "400 InvalidRequest", g.code(api.OpUploadPart, "parts", partInput(upload)), "no checksum")
	g.do(api.OpPutObject, "put", putInput(), withChecksum)
	part := g.do(api.OpUploadPart, "parts", partInput(upload), withChecksum)
	g.do(api.OpCompleteMultipartUpload, "parts", completeInput(upload, part["ETag"]))
	g.do(api.OpCopyObject, "copy", &api.CopyObjectRequest{CopySource: new("vault/put")})
	delivery := s3api.Delivery{Account: alice, Bucket: "vault", Key: "delivery"}
	require.NoError(t, g.Deliver(t.Context(), delivery, strings.NewReader("x"), 1))
	_, err = g.commit(t.Context(), stale, "slow", index.Part{Blob: "s3/slow"}, index.Attributes{}, nil, cause{})
	require.NoError(t, err)

	for _, key := range []string{"put", "parts", "copy", "delivery", "slow"} {
		o, err := g.index.Get(t.Context(), g.vault.ID, key, "")
		require.NoError(t, err)
		assert.Equal(t, index.Compliance, o.Lock.Retention.Mode, key)
		assert.WithinDuration(t, o.Modified.AddDate(2, 0, 0), o.Lock.Retention.Until, time.Minute, key)
	}
}

func TestLockHeaders_ConditionKeys(t *testing.T) {
	g := newSSERig(t)
	g.enableLock(nil)
	in := putInput()
	in.ObjectLockRetainUntilDate = new(time.Now().Add(10 * day).UTC().Truncate(time.Second))
	g.do(api.OpPutObject, "k", in, withChecksum,
		members{"ObjectLockMode": index.Governance, "ObjectLockLegalHoldStatus": "ON"})
	for key, want := range map[string]string{
		"mode":                     index.Governance,
		"legal-hold":               "ON",
		"remaining-retention-days": "10",
		"retain-until-date":        in.ObjectLockRetainUntilDate.Format(time.RFC3339),
	} {
		assert.Equal(t, []string{want}, g.conditions["s3:object-lock-"+key])
	}
}

func TestLifecycle_KeepsLockedVersions(t *testing.T) {
	a := newAgingBucket(t, index.Enabled,
		`"Filter":{}, "Expiration":{"Days":1}, "NoncurrentVersionExpiration":{"NoncurrentDays":1}`)
	ctx := t.Context()
	a.put("free", "1", nil)
	held := a.put("held", "1", nil)
	require.NoError(t, a.index.SetLegalHold(ctx, a.b.ID, "held", "", index.HoldOn))
	a.put("retained", "1", nil)
	retention := index.Retention{Mode: index.Governance, Until: january(9)}
	require.NoError(t, a.index.SetRetention(ctx, a.b.ID, "retained", "", retention))

	assert.Equal(t, "free= free=1 held= held=1 retained= retained=1", a.on(3), "locks do not stop delete markers")
	a.on(5)
	assert.Equal(t, "held= held=1 retained= retained=1", a.on(8))
	a.on(9)
	assert.Equal(t, "held= held=1", a.on(10))
	var kept []string
	require.NoError(t, a.blobOwner().Named(ctx, func(blob string) { kept = append(kept, blob) }))
	assert.Equal(t, []string{held.Parts[0].Blob}, kept, "the sweep keeps the blob")
	_, err := a.host.Blobs.Stat(ctx, held.Parts[0].Blob)
	require.NoError(t, err)

	require.NoError(t, a.index.SetLegalHold(ctx, a.b.ID, "held", held.VersionID, "OFF"))
	a.on(11)
	assert.Empty(t, a.on(12))
	a.assertFreed(held.Parts[0])
}

func TestAccountDeletion_NamesAndKeepsLockedVersions(t *testing.T) {
	g := newSSERig(t)
	ctx := t.Context()
	part := g.Domain().Account
	g.enableLock(nil)
	g.do(api.OpPutObject, "free", putInput())
	require.NoError(t, part.CheckRemovable(ctx, alice))

	in := putInput()
	in.ObjectLockRetainUntilDate = new(time.Date(2099, time.March, 1, 0, 0, 0, 0, time.UTC))
	version := g.do(api.OpPutObject, "a\n", in, withChecksum, members{"ObjectLockMode": index.Governance})["VersionId"]
	for i := range listedLocks + 1 {
		key := fmt.Sprint("held", i)
		g.do(api.OpPutObject, key, putInput(), withChecksum, members{"ObjectLockLegalHoldStatus": "ON"})
	}
	require.NoError(t, part.CheckRemovable(ctx, bob))
	err := part.CheckRemovable(ctx, alice)
	require.ErrorIs(t, err, accountapi.ErrProtected)
	assert.ErrorContains(t, err, "versions: 12; legal holds: 11; the last retention ends at 2099-03-01T00:00:00Z\n"+
		`  "s3://vault/a\n" version `+version+": GOVERNANCE retention until 2099-03-01T00:00:00Z\n")
	assert.ErrorContains(t, err, ": legal hold\n  and 2 more")

	_, err = part.Remove(ctx, alice)
	require.ErrorIs(t, err, accountapi.ErrProtected)
	g.read("a\n")
	g.read("held0")
}
