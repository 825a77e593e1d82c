package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Btrfs needs a new block even to append to a file, so the store's writes fail until the node has released some space.
func TestFullBtrfs(t *testing.T) {
	testkit.RequireFull(t)
	disk := mountDisk(t, 600<<20, "mkfs.btrfs", "-q", "-f")
	// Released space is free only after a commit, and none may come by itself.
	require.NoError(t, unix.Mount("", disk, "", unix.MS_REMOUNT, "commit=300"))
	n := cloud.Start(t, cloud.Options{Binary: binary, Dir: filepath.Join(disk, "data")})
	objects := s3.New(n.Session(), &aws.Config{S3ForcePathStyle: new(true), MaxRetries: new(0)})
	w := newWorld(t, n)
	for range 24 {
		require.Empty(t, w.add(500_000))
	}
	testkit.Must(objects.CreateBucket(&s3.CreateBucketInput{Bucket: new("objects")}))(t)
	acknowledged := crashDuringPuts(t, n, objects)
	deleteOne := func() {
		for key := range acknowledged {
			testkit.Eventually(t, time.Minute, func() (bool, string) {
				_, err := objects.DeleteObject(&s3.DeleteObjectInput{Bucket: new("objects"), Key: &key})
				return err == nil, fmt.Sprint(err)
			})
			delete(acknowledged, key)
			return
		}
	}

	allocateReserveAsOneExtent(t, n)
	free := []func(){fill(t, disk)}
	n.Start()
	n.WaitReady()
	requireObjects(t, objects, acknowledged)
	assert.Equal(t, "InsufficientCapacity", w.add(0))
	deleteOne()

	free = append(free, fill(t, disk))
	testkit.Eventually(t, 20*time.Second, func() (bool, string) {
		var stat unix.Statfs_t
		require.NoError(t, unix.Statfs(disk, &stat))
		available := int64(stat.Bavail) * stat.Bsize
		return available > 2<<20, fmt.Sprintf("the node's release has left %d bytes free", available)
	})

	free = append(free, exhaust(t, n, disk))
	since := time.Now()
	deleteOne()
	t.Logf("a deletion succeeded %.1f s after the last space was taken", time.Since(since).Seconds())
	w.whole()

	n.Kill()
	free = append(free, fill(t, disk))
	n.Start()
	n.WaitReady()
	deleteOne()
	for _, remove := range free {
		remove()
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) { code := w.add(0); return code == "", code })
	requireObjects(t, objects, acknowledged)
	w.whole()
}

// allocateReserveAsOneExtent replaces a stopped node's reserve with one like 0.3's, of which Btrfs frees no part.
func allocateReserveAsOneExtent(t *testing.T, n *cloud.Node) {
	t.Helper()
	path := filepath.Join(n.Dir, "nats", "reserve")
	size := testkit.Must(os.Stat(path))(t).Size()
	require.NoError(t, os.Remove(path))
	reserve := testkit.Must(os.Create(path))(t)
	require.NoError(t, unix.Fallocate(int(reserve.Fd()), 0, 0, size))
	require.NoError(t, reserve.Close())
}
