package s3

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const patience = 2 * time.Minute

// binary is the path of spinifex, built as it is released.
var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// sized chooses between the short and the long form.
func sized[T any](short, long T) T {
	if testkit.Full() {
		return long
	}
	return short
}

func TestClients(t *testing.T) {
	if testkit.IncludeFull(t, "ThreeNodes") {
		t.Run("three-nodes", threeNodes)
	}
	n := cloud.Start(t, cloud.Options{Binary: binary})
	key := n.CreateAccount("tests")
	for _, test := range []struct {
		name string
		run  func(*testing.T, *bucket)
	}{
		{"cli", cliCopiesAndSyncs}, {"boto3", boto3UploadsInParts}, {"rclone", rcloneChecksATree},
		{"terraform", terraformLocksItsState}, {"listings", listingsArePagedInOrder},
		{"versions", versionsAreListedNewestFirst}, {"lifecycle", aRuleExpiresObjects},
		{"backup", aBackupHasTheIndex}, {"encryption", clientsUseEncryption},
		{"one-winner", func(t *testing.T, b *bucket) { oneOf64WritersWins(t, b) }},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, newBucket(t, n.As(t, key))) })
	}
}

// bucket is a bucket as the clients of one node see it.
type bucket struct {
	*s3.S3
	t    *testing.T
	node *cloud.Node
	name *string
	// dir is where scripts run.
	dir string
}

func newBucket(t *testing.T, n *cloud.Node) *bucket {
	b := bucket{t: t, name: new(strings.ToLower(rand.Text())), dir: t.TempDir()}.at(n)
	_, err := b.CreateBucket(&s3.CreateBucketInput{Bucket: b.name})
	require.NoError(t, err)
	return b
}

// at is the same bucket through another node.
func (b bucket) at(n *cloud.Node) *bucket {
	b.node, b.S3 = n, s3.New(n.Session(),
		aws.NewConfig().WithS3ForcePathStyle(true).WithDisableRestProtocolURICleaning(true).WithMaxRetries(5))
	return &b
}

func (b *bucket) tryPut(key string, body []byte) error {
	_, err := b.PutObject(&s3.PutObjectInput{Bucket: b.name, Key: &key, Body: bytes.NewReader(body)})
	return err
}

func (b *bucket) put(key, body string) {
	b.t.Helper()
	require.NoError(b.t, b.tryPut(key, []byte(body)))
}

func (b *bucket) get(key string) string {
	b.t.Helper()
	out, err := b.GetObject(&s3.GetObjectInput{Bucket: b.name, Key: &key})
	require.NoError(b.t, err)
	defer out.Body.Close()
	body, err := io.ReadAll(out.Body)
	require.NoError(b.t, err)
	return string(body)
}

func (b *bucket) remove(key string) {
	b.t.Helper()
	_, err := b.DeleteObject(&s3.DeleteObjectInput{Bucket: b.name, Key: &key})
	require.NoError(b.t, err)
}

func (b *bucket) keys() (keys []string) {
	b.t.Helper()
	require.NoError(b.t, b.ListObjectsV2Pages(&s3.ListObjectsV2Input{Bucket: b.name},
		func(page *s3.ListObjectsV2Output, _ bool) bool {
			for _, o := range page.Contents {
				keys = append(keys, *o.Key)
			}
			return true
		}))
	return keys
}

// script runs commands in b.dir, with the bucket's name in $BUCKET and the gateway in $ENDPOINT.
func (b *bucket) script(commands string) cloud.Result {
	return b.node.Shell(fmt.Sprintf(`set -euo pipefail; cd %q
		export BUCKET=%s ENDPOINT=%s AWS_EC2_METADATA_DISABLED=true
		aws() { command aws --endpoint-url "$ENDPOINT" "$@"; }
		%s`, b.dir, *b.name, b.node.Endpoint(), commands))
}

// sh is script for commands that must succeed. It returns what they print.
func (b *bucket) sh(commands string) string {
	b.t.Helper()
	r := b.script(commands)
	require.Zero(b.t, r.Status, "%s\n%s%s", commands, r.Stdout, r.Stderr)
	return r.Stdout + r.Stderr
}

func (b *bucket) writeFile(name string, content []byte) {
	path := filepath.Join(b.dir, name)
	require.NoError(b.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(b.t, os.WriteFile(path, content, 0o600))
}

// writeTree makes the directory "tree" with files of random content, whose names need escaping in URLs and XML.
func (b *bucket) writeTree(files int) {
	names := []string{"plain", "a b", "a+b", "50%25", "ü/日本", "a&b<c>", "q?x=1#y"}
	for i := range files {
		b.writeFile(fmt.Sprintf("tree/%d/%s.%d", i%3, names[i%len(names)], i), random(i%2000))
	}
}

func random(size int) []byte {
	content := make([]byte, size)
	rand.Read(content)
	return content
}

// code is the code of an SDK's error, "" for nil.
func code(err error) string {
	if failure, ok := errors.AsType[awserr.Error](err); ok {
		return failure.Code()
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
