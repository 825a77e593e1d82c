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
	dir := filepath.Join(disk, "data")
	// 0.3 allocated its reserve as one extent, of which Btrfs frees no part.
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "nats"), 0o700))
	reserve := testkit.Must(os.Create(filepath.Join(dir, "nats", "reserve")))(t)
	require.NoError(t, unix.Fallocate(int(reserve.Fd()), 0, 0, 60<<20))
	require.NoError(t, reserve.Close())

	n := cloud.Start(t, cloud.Options{Binary: binary, Dir: dir})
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

	free := []func(){fill(t, disk)}
	n.Start()
	n.WaitReady()
	requireObjects(t, objects, acknowledged)
	assert.Equal(t, "InsufficientCapacity", w.add(0))
	deleteOne()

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
