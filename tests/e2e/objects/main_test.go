// Package objects tests the object store with real processes: its engines, moves between them, backups in buckets and,
// with the tag seaweedfs, the loss of a node.
package objects

import (
	"bytes"
	"io"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// bucket is the one that each cloud of these tests has.
const bucket = "data"

func client(n *cloud.Node) *s3.S3 {
	return s3.New(n.Session(), &aws.Config{S3ForcePathStyle: new(true)})
}

func makeBucket(t *testing.T, n *cloud.Node) {
	t.Helper()
	_, err := client(n).CreateBucket(&s3.CreateBucketInput{Bucket: new(bucket)})
	require.NoError(t, err)
}

func put(t *testing.T, n *cloud.Node, key string, data []byte) {
	t.Helper()
	_, err := client(n).PutObject(&s3.PutObjectInput{Bucket: new(bucket), Key: &key, Body: bytes.NewReader(data)})
	require.NoError(t, err)
}

func check(t *testing.T, n *cloud.Node, objects map[string][]byte) {
	t.Helper()
	c := client(n)
	for key, want := range objects {
		out, err := c.GetObject(&s3.GetObjectInput{Bucket: new(bucket), Key: &key})
		require.NoError(t, err, key)
		got, err := io.ReadAll(out.Body)
		require.NoError(t, err, key)
		require.True(t, bytes.Equal(want, got), "%s differs on %s", key, n.Name())
	}
}

func succeeds(t *testing.T, r cloud.Result) string {
	t.Helper()
	require.Zero(t, r.Status, r.Stdout+r.Stderr)
	return r.Stdout
}
