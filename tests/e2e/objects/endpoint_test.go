package objects

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
	"github.com/mulgadc/spinifex/providers/objectstore/s3"
	"github.com/mulgadc/spinifex/providers/objectstore/storetest"
)

func bucketOf(t *testing.T, n *cloud.Node, path string) s3.Options {
	keys, err := n.Session().Config.Credentials.Get()
	require.NoError(t, err)
	return s3.Options{
		URL: n.Endpoint() + "/" + path, Region: "us-east-1", AccessKeyID: keys.AccessKeyID,
		SecretAccessKey: keys.SecretAccessKey,
	}
}

func settings(o s3.Options) []string {
	return []string{
		"SPINIFEX_OBJECTS_URL=" + o.URL, "SPINIFEX_OBJECTS_ACCESS_KEY_ID=" + o.AccessKeyID,
		"SPINIFEX_OBJECTS_SECRET_ACCESS_KEY=" + o.SecretAccessKey,
	}
}

func fails(t *testing.T, r cloud.Result, message string) {
	t.Helper()
	assert.NotZero(t, r.Status)
	assert.Contains(t, r.Stderr, message)
}

// One cloud is the S3 endpoint of another.
func TestOnAnS3Endpoint(t *testing.T) {
	site := cloud.Start(t, cloud.Options{Binary: binary})
	makeBucket(t, site)
	t.Run("conformance", func(t *testing.T) { engineConforms(t, site) })

	n := cloud.Start(t, cloud.Options{Binary: binary, Env: settings(bucketOf(t, site, bucket+"/first"))})
	makeBucket(t, n)
	objects := map[string][]byte{"object": storetest.Random(100 << 10)}
	put(t, n, "object", objects["object"])
	assert.Regexp(t, `/data/first +1 +100.0 KiB`, succeeds(t, n.Spinifex("objects", "status")))
	assert.Contains(t, succeeds(t, n.Spinifex("objects", "move", "files")), "moved 1, 100.0 KiB")
	check(t, n, objects)

	t.Run("refused targets", func(t *testing.T) {
		wrongKey := bucketOf(t, site, bucket)
		wrongKey.SecretAccessKey = "wrong"
		for message, target := range map[string]s3.Options{
			"SignatureDoesNotMatch": wrongKey, "NoSuchBucket": bucketOf(t, site, "none"),
			"its own S3": bucketOf(t, n, bucket),
		} {
			fails(t, n.SpinifexWith(settings(target), "objects", "move", "s3"), message)
		}
		assert.Regexp(t, `(?m)^files `, succeeds(t, n.Spinifex("objects", "status")))
	})
	t.Run("sweep", func(t *testing.T) { sweepsOrphans(t, n); check(t, n, objects) })
	t.Run("backup", func(t *testing.T) { check(t, restoreThrough(t, site, n), objects) })
}

func engineConforms(t *testing.T, site *cloud.Node) {
	engine, err := s3.New(bucketOf(t, site, bucket+"/a prefix+ü"))
	require.NoError(t, err)
	storetest.Run(t, engine)

	for _, key := range []string{"a prefix+ü/test/interrupted", "somebody else's"} {
		_, err = client(site).CreateMultipartUpload(&sdk.CreateMultipartUploadInput{Bucket: new(bucket), Key: &key})
		require.NoError(t, err)
	}
	for _, step := range []struct{ hours, found int }{{-1, 0}, {1, 1}, {1, 0}} {
		leftovers, err := engine.Leftovers(t.Context(), time.Now().Add(time.Duration(step.hours)*time.Hour))
		require.NoError(t, err)
		require.Len(t, leftovers, step.found)
		for _, l := range leftovers {
			require.NoError(t, l.Remove(t.Context()))
		}
	}
}

func sweepsOrphans(t *testing.T, n *cloud.Node) {
	dir := filepath.Join(n.Dir, "objects", "files")
	disk, empty := files.New(dir, nil), storetest.Midway(func() {})
	_, err := disk.Put(t.Context(), "s3/orphan-old", empty, 0)
	require.NoError(t, err)
	all, err := filepath.Glob(dir + "/s3/*/*")
	require.NoError(t, err)
	for _, file := range all {
		require.NoError(t, os.Chtimes(file, time.Time{}, time.Now().Add(-25*time.Hour)))
	}
	_, err = disk.Put(t.Context(), "s3/orphan-new", empty, 0)
	require.NoError(t, err)
	assert.Contains(t, succeeds(t, n.Spinifex("gc", "--dry-run")), "s3/orphan-old")
	succeeds(t, n.Spinifex("gc"))
	assert.Equal(t, []string{"s3/orphan-new"}, storetest.Keys(t, disk, "s3/orphan"))
}

// restoreThrough follows docs/ops/backup.md.
func restoreThrough(t *testing.T, site, n *cloud.Node) *cloud.Node {
	put(t, site, "backups/spinifex-20010101-000000.backup", []byte("an older one"))
	assert.Contains(t, succeeds(t, n.SpinifexWith(site.Settings(), "backup", "s3://data/backups/")),
		"s3://data/backups/spinifex-")
	fails(t, n.SpinifexWith(site.Settings(), "backup", "s3://none/"), "NoSuchBucket")
	own := n.SpinifexWith([]string{"AWS_ENDPOINT_URL=", "AWS_ENDPOINT_URL_S3="}, "backup", "s3://data/object")
	fails(t, own, "s3://data/object already exists")
	assert.Contains(t, own.Stderr, "in the cloud itself")

	restored := cloud.New(t, cloud.Options{Binary: binary, SealingKey: filepath.Join(n.Dir, "keys", "sealing.key")})
	fails(t, restored.SpinifexWith(site.Settings(), "restore", "s3://data/backups"), "end the location with a slash")
	succeeds(t, restored.SpinifexWith(site.Settings(), "restore", "s3://data/backups/"))
	require.NoError(t, os.CopyFS(restored.Dir+"/objects/files", os.DirFS(n.Dir+"/objects/files")))
	restored.Start()
	restored.WaitReady()
	return restored
}
