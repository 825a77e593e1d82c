package disk

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// exhaust fills the disk again and again, until the node releases no more of its reserve.
func exhaust(t *testing.T, n *cloud.Node, disk string) (free func()) {
	t.Helper()
	var fillers []func()
	held, since := int64(-1), time.Now()
	testkit.EventuallyPrecise(t, time.Minute, func() (bool, string) {
		fillers = append(fillers, fill(t, disk))
		info, err := os.Stat(filepath.Join(n.Dir, "nats", "reserve"))
		require.NoError(t, err)
		if info.Size() != held {
			held, since = info.Size(), time.Now()
		}
		return time.Since(since) > time.Second, fmt.Sprintf("the reserve has %d bytes", held)
	})
	return func() {
		for _, remove := range fillers {
			remove()
		}
	}
}

// crashDuringPuts kills the node while its blob journal has a segment, and returns the acknowledged objects.
func crashDuringPuts(t *testing.T, n *cloud.Node, client *s3.S3) map[string][]byte {
	t.Helper()
	var mu sync.Mutex
	acknowledged := map[string][]byte{}
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for {
				key, data := rand.Text(), bytes.Repeat([]byte(rand.Text()), 150)
				in := &s3.PutObjectInput{Bucket: new("objects"), Key: &key, Body: bytes.NewReader(data)}
				if _, err := client.PutObject(in); err != nil {
					return
				}
				mu.Lock()
				acknowledged[key] = data
				mu.Unlock()
			}
		})
	}
	testkit.EventuallyPrecise(t, time.Minute, func() (bool, string) {
		mu.Lock()
		enough := len(acknowledged) >= 40
		mu.Unlock()
		if !enough {
			return false, "too few objects"
		}
		n.Freeze()
		if len(segments(t, n)) > 0 {
			return true, ""
		}
		n.Thaw()
		return false, "the journal is empty"
	})
	n.Kill()
	writers.Wait()
	return acknowledged
}

// segments returns the files of the blob journal that have records.
func segments(t *testing.T, n *cloud.Node) (paths []string) {
	all, err := filepath.Glob(filepath.Join(n.Dir, "objects", "files", ".journal", "*"))
	require.NoError(t, err)
	for _, path := range all {
		if info, err := os.Stat(path); err == nil && info.Size() > 0 {
			paths = append(paths, path)
		}
	}
	return paths
}

func requireObjects(t *testing.T, client *s3.S3, want map[string][]byte) {
	t.Helper()
	for key, data := range want {
		out, err := client.GetObject(&s3.GetObjectInput{Bucket: new("objects"), Key: &key})
		require.NoError(t, err, key)
		got, err := io.ReadAll(out.Body)
		require.NoError(t, err, key)
		require.NoError(t, out.Body.Close())
		require.True(t, bytes.Equal(data, got), "content of %s", key)
	}
}

func TestCrashOnFullDisk(t *testing.T) {
	testkit.RequireFull(t)
	t.Run("ext4", func(t *testing.T) { crashOnFullDisk(t, mountDisk(t, 300<<20, "mkfs.ext4", "-q", "-F", "-m", "0")) })
	t.Run("xfs", func(t *testing.T) { crashOnFullDisk(t, mountDisk(t, 400<<20, "mkfs.xfs", "-q", "-f")) })
}

// crashOnFullDisk uses clients without retries: no deletion may fail, not even once.
func crashOnFullDisk(t *testing.T, disk string) {
	n := cloud.Start(t, cloud.Options{Binary: binary, Dir: filepath.Join(disk, "data")})
	once := &aws.Config{S3ForcePathStyle: new(true), MaxRetries: new(0)}
	objects, parameters := s3.New(n.Session(), once), ssm.New(n.Session(), once)
	w := newWorld(t, n)
	w.iam = iam.New(n.Session(), once)
	for range 24 { // three blocks of the store, which deletions make it compact
		require.Empty(t, w.add(500_000))
	}
	const crashes = 2
	for i := range crashes {
		in := &ssm.PutParameterInput{Name: new(fmt.Sprint("p", i)), Value: new("v"), Type: new("String")}
		_, err := parameters.PutParameter(in)
		require.NoError(t, err)
	}
	_, err := objects.CreateBucket(&s3.CreateBucketInput{Bucket: new("objects")})
	require.NoError(t, err)
	acknowledged := crashDuringPuts(t, n, objects)

	var free []func()
	for i := range crashes {
		free = append(free, fill(t, disk))
		n.Start()
		n.WaitReady()
		requireObjects(t, objects, acknowledged)
		w.whole()
		assert.Equal(t, "InsufficientCapacity", w.add(0))

		free = append(free, exhaust(t, n, disk))
		_, err = parameters.DeleteParameter(&ssm.DeleteParameterInput{Name: new(fmt.Sprint("p", i))})
		require.NoError(t, err, "an atomic batch, which the store stages in new files")
		for key := range acknowledged {
			_, err = objects.DeleteObject(&s3.DeleteObjectInput{Bucket: new("objects"), Key: &key})
			require.NoError(t, err)
			delete(acknowledged, key)
			break
		}
		w.removeNewest(7)
		w.whole()
		free = append(free, exhaust(t, n, disk))
		n.Kill()
	}

	free = append(free, fill(t, disk))
	n.Start()
	n.WaitReady()
	require.NotEmpty(t, segments(t, n))
	for _, remove := range free {
		remove()
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) { return len(segments(t, n)) == 0, "not replayed" })
	requireObjects(t, objects, acknowledged)
	testkit.Eventually(t, patience, func() (bool, string) { code := w.add(0); return code == "", code })
	w.whole()
}

// iamWriteFailure is in the node's log when IAM's stream fails to store a write. NATS omits quick repeats.
const iamWriteFailure = "failed to store a msg on stream '$G > KV_spinifex-iam'"

// An earlier release gave its whole reserve away. On ext4, which can still create empty files, a start needs no space.
// Reads work although the store's writes fail, and writes resume once there is space.
func TestStartWithoutReserve(t *testing.T) {
	testkit.RequireFull(t)
	disk := smallDisk(t)
	n := cloud.Start(t, cloud.Options{Binary: binary, Dir: filepath.Join(disk, "data")})
	w := newWorld(t, n)
	require.Empty(t, w.add(10_000)) // more than the rest of a block of the file system
	provider := &w.oldestFirst()[0]
	tags := []*iam.Tag{{Key: new("k"), Value: new("v")}}
	_, err := w.iam.TagSAMLProvider(&iam.TagSAMLProviderInput{SAMLProviderArn: provider, Tags: tags})
	require.NoError(t, err)
	untag := &iam.UntagSAMLProviderInput{SAMLProviderArn: provider, TagKeys: []*string{new("k")}}
	objects := s3.New(n.Session(), &aws.Config{S3ForcePathStyle: new(true)})
	_, err = objects.CreateBucket(&s3.CreateBucketInput{Bucket: new("objects")})
	require.NoError(t, err)
	stored := map[string][]byte{"key": []byte("content")}
	in := &s3.PutObjectInput{Bucket: new("objects"), Key: new("key"), Body: bytes.NewReader(stored["key"])}
	_, err = objects.PutObject(in)
	require.NoError(t, err)
	n.Kill()
	require.NoError(t, os.Truncate(filepath.Join(n.Dir, "nats", "reserve"), 0))
	releasePreallocated(t, n)

	var free []func()
	for i := range 2 { // the first start uses up the ends of the file system's blocks
		if i > 0 {
			n.Kill()
			outdateChecksum(t, n)
		}
		free = append(free, fill(t, disk))
		n.Start()
		n.WaitReady()
		w.whole()
		failures := strings.Count(n.Log(), iamWriteFailure)
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			_, err := iam.New(n.Session(), &aws.Config{MaxRetries: new(0)}).UntagSAMLProvider(untag)
			require.Error(t, err)
			return strings.Count(n.Log(), iamWriteFailure) > failures, "the write has not reached the stream"
		})
		// Longer than the gateway trusts its copy of the IAM records without a response from the store.
		since := time.Now()
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			w.whole()
			requireObjects(t, objects, stored)
			return time.Since(since) > 7*time.Second, "still reading"
		})
		assert.Equal(t, "InsufficientCapacity", w.add(0))
	}

	for _, remove := range free {
		remove()
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) { code := w.add(0); return code == "", code })
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r := n.Spinifex("cluster", "status") // the doctor also reports the audit events that could not be stored
		return r.Status == 0, r.Stdout + r.Stderr
	})
	_, err = w.iam.UntagSAMLProvider(untag)
	require.NoError(t, err)
	w.whole()
	requireObjects(t, objects, stored)
}

// outdateChecksum leaves a stream as the server does if it has space for a new configuration, but not for its checksum.
func outdateChecksum(t *testing.T, n *cloud.Node) {
	t.Helper()
	path := filepath.Join(n.Dir, "nats", "jetstream", "$G", "streams", "spinifex-events", "meta.sum")
	f := testkit.Must(os.OpenFile(path, os.O_WRONLY, 0))(t)
	testkit.Must(f.WriteString("00000000"))(t)
	require.NoError(t, f.Close())
	require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
}

// releasePreallocated frees the space that the streams of a stopped node have behind the ends of their files.
func releasePreallocated(t *testing.T, n *cloud.Node) {
	t.Helper()
	blocks, err := filepath.Glob(filepath.Join(n.Dir, "nats", "jetstream", "*", "streams", "*", "msgs", "*.blk"))
	require.NoError(t, err)
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		info, err := os.Stat(block)
		require.NoError(t, err)
		require.NoError(t, os.Truncate(block, info.Size()))
	}
}
