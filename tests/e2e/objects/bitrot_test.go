package objects

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/storetest"
)

const (
	repairPatience = 2 * time.Minute
	// rotAt is an offset in the last of the three parts in which the CLI uploads 20 MiB. Its size identifies its file.
	rotAt      = 17 << 20
	lastPartAt = 16 << 20
)

// waitEncrypting waits until the node encrypts blobs, which a cloud begins once all its nodes have reported support.
func waitEncrypting(t *testing.T, n *cloud.Node) {
	testkit.Eventually(t, repairPatience, func() (bool, string) {
		put(t, n, "probe", []byte("probe"))
		encrypted, err := filepath.Glob(n.Dir + "/objects/files/s3/*/*" + objectstore.EncryptedSuffix)
		require.NoError(t, err)
		return len(encrypted) > 0, "blobs are not encrypted yet"
	})
	_, err := client(n).DeleteObject(&s3.DeleteObjectInput{Bucket: new(bucket), Key: new("probe")})
	require.NoError(t, err)
}

// uploadLarge stores 20 MiB with the CLI. It returns them, and a function that flips the bit at rotAt on n's disk.
func uploadLarge(t *testing.T, n *cloud.Node) (data []byte, flip func() (file string)) {
	makeBucket(t, n)
	waitEncrypting(t, n)
	data = storetest.Random(20 << 20)
	source := filepath.Join(t.TempDir(), "large")
	require.NoError(t, os.WriteFile(source, data, 0o600))
	succeeds(t, n.AWS("s3", "cp", "--only-show-errors", source, "s3://data/large"))
	files, err := filepath.Glob(n.Dir + "/objects/files/s3/*/*")
	require.NoError(t, err)
	for _, file := range files {
		info, err := os.Stat(file)
		require.NoError(t, err)
		if info.Size() == objectstore.Encrypted.StoredSize(int64(len(data)-lastPartAt)) {
			return data, func() string {
				storetest.Flip(t, file, objectstore.Encrypted.StoredSize(rotAt-lastPartAt))
				return file
			}
		}
	}
	require.FailNow(t, "the node has no copy of the part")
	return nil, nil
}

func readRange(n *cloud.Node, from, length int) ([]byte, error) {
	out, err := client(n).GetObject(&s3.GetObjectInput{
		Bucket: new(bucket), Key: new("large"), Range: new(fmt.Sprintf("bytes=%d-%d", from, from+length-1)),
	})
	if err != nil {
		return nil, err
	}
	defer out.Body.Close()
	return io.ReadAll(out.Body)
}

func copyLarge(n *cloud.Node) error {
	_, err := client(n).CopyObject(&s3.CopyObjectInput{
		Bucket: new(bucket), Key: new("copy"), CopySource: new("data/large"),
	})
	return err
}

func download(t *testing.T, n *cloud.Node) ([]byte, cloud.Result) {
	target := filepath.Join(t.TempDir(), "download")
	result := n.AWSWith([]string{"AWS_MAX_ATTEMPTS=1"}, "s3", "cp", "--only-show-errors", "s3://data/large", target)
	data, _ := os.ReadFile(target) // absent after a failure
	return data, result
}

func waitMetric(t *testing.T, n *cloud.Node, name, value string) {
	t.Helper()
	testkit.Eventually(t, repairPatience, func() (bool, string) {
		response, err := http.Get("http://" + n.Telemetry + "/metrics")
		require.NoError(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) == 2 && strings.Split(fields[0], "{")[0] == name {
				return fields[1] == value, line
			}
		}
		return false, name + " is not reported"
	})
}

func doctorReports(t *testing.T, n *cloud.Node, finding string) {
	t.Helper()
	r := n.Spinifex("doctor")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stdout+r.Stderr, finding)
}

func TestBitRot_OneNode(t *testing.T) {
	n := cloud.Start(t, cloud.Options{Binary: binary})
	data, flip := uploadLarge(t, n)
	flip()

	_, result := download(t, n)
	assert.NotZero(t, result.Status, "the CLI must not end with a wrong file")
	_, err := readRange(n, rotAt-10, 100)
	assert.Error(t, err)
	intact, err := readRange(n, rotAt+(1<<20), 100)
	require.NoError(t, err)
	assert.Equal(t, data[rotAt+(1<<20):][:100], intact)
	assert.ErrorContains(t, copyLarge(n), "InternalError")
	_, err = client(n).HeadObject(&s3.HeadObjectInput{Bucket: new(bucket), Key: new("copy")})
	assert.ErrorContains(t, err, "404")
	doctorReports(t, n, `1 blobs have a corrupt copy, for example "s3://data/large"`)
	waitMetric(t, n, "spinifex_blobs_corrupt", "1")
	fails(t, n.Spinifex("objects", "scrub"), "objects status")

	flip() // the operator restores the file
	assert.Contains(t, succeeds(t, n.Spinifex("objects", "scrub")), "3 blobs, 20.0 MiB")
	assert.Contains(t, succeeds(t, n.Spinifex("objects", "status")), "0 blobs missing, 0 corrupt")
	check(t, n, map[string][]byte{"large": data})

	require.NoError(t, os.Rename(n.Dir+"/objects/files/s3", n.Dir+"/moved"))
	fails(t, n.Spinifex("objects", "status"), `3 referenced blobs are missing, for example "s3://data/large"`)
	fails(t, n.Spinifex("objects", "scrub"), "3 referenced blobs have no copy")
	doctorReports(t, n, "3 referenced blobs are missing")
	waitMetric(t, n, "spinifex_blobs_missing", "3")
}

func TestBitRot_ThreeNodes(t *testing.T) {
	nodes := cloud.Form(t, cloud.Options{Binary: binary}, 3)
	n := nodes[0]
	data, flip := uploadLarge(t, n)
	file := flip()
	flip()
	good, err := os.ReadFile(file)
	require.NoError(t, err)
	waitRepaired := func() {
		t.Helper()
		testkit.Eventually(t, repairPatience, func() (bool, string) {
			now, _ := os.ReadFile(file)
			if !bytes.Equal(good, now) {
				return false, "the copy is still bad"
			}
			r := n.Spinifex("objects", "status")
			return r.Status == 0, r.Stderr
		})
	}

	flip()
	got, result := download(t, n)
	succeeds(t, result)
	require.True(t, bytes.Equal(data, got), "the download differs")
	waitRepaired()

	flip()
	for _, gateway := range nodes {
		got, err = readRange(gateway, rotAt-10, 100)
		require.NoError(t, err)
		assert.Equal(t, data[rotAt-10:][:100], got)
	}
	waitRepaired()

	flip()
	require.NoError(t, copyLarge(n))
	for _, gateway := range nodes {
		check(t, gateway, map[string][]byte{"copy": data})
	}
	waitRepaired()

	flip() // and nobody reads it
	assert.Contains(t, succeeds(t, nodes[1].Spinifex("objects", "scrub")), "1 copies repaired")
	waitRepaired()
}
