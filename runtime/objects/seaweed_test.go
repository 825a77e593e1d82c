//go:build seaweedfs

package objects

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/s3"
	"github.com/mulgadc/spinifex/providers/objectstore/storetest"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

func weedProgram(t *testing.T) string {
	weed, err := filepath.Abs("../../.tools/bin/weed")
	require.NoError(t, err)
	require.FileExists(t, weed, "run scripts/tool-install weed")
	return weed
}

func (l *lab) startWithWeed(name string) *labNode {
	cfg := l.config(name)
	cfg.Objects.Weed, cfg.Objects.SeaweedFSPort = weedProgram(l.t), uint16(testkit.FreePortRange(l.t, 4))
	return l.start(cfg)
}

func (l *lab) volumeBytes() (total int64) {
	for _, n := range l.nodes {
		require.NoError(l.t, filepath.Walk(n.weed.Dir+"/volumes", func(_ string, info fs.FileInfo, err error) error {
			if err == nil {
				total += info.Size()
			}
			return err
		}))
	}
	return total
}

// flipInVolumes changes a byte of the last occurrence of some content on each node that has it, up to a limit.
func (l *lab) flipInVolumes(content []byte, limit int) (flipped int) {
	for _, n := range l.nodes {
		files, err := filepath.Glob(n.weed.Dir + "/volumes/*.dat")
		require.NoError(l.t, err)
		for _, file := range files {
			data, err := os.ReadFile(file)
			require.NoError(l.t, err)
			if at := bytes.LastIndex(data, content); at >= 0 && flipped < limit {
				storetest.Flip(l.t, file, int64(at))
				flipped++
			}
		}
	}
	return flipped
}

func (l *lab) checkSeaweedRepair() {
	stop := l.runScrubber(l.nodes[0], l.owner())
	defer stop()
	l.unencrypted.Store(true) // so that the test finds the content in the volumes
	defer l.unencrypted.Store(false)
	for _, size := range []int{1000, 9 << 20} { // SeaweedFS checks its own CRC only for some reads
		data := storetest.Random(size)
		key := storetest.Put(l.t, l.client, data)
		marker := data[size/2:][:32]
		require.Equal(l.t, 1, l.flipInVolumes(marker, 1))
		storetest.Check(l.t, l.client, key, data)
		scrub := l.scrub()
		assert.Zero(l.t, scrub.Corrupt+scrub.Skipped)
		require.Equal(l.t, 2, l.flipInVolumes(marker, 2), "both servers had the right bytes again")
		assert.ErrorIs(l.t, storetest.Read(l.t, l.client, key), objectstore.ErrCorrupt)
		require.NoError(l.t, l.client.Delete(l.t.Context(), key))
	}
}

func TestSeaweedFS(t *testing.T) {
	l := newLab(t, 0)
	l.nodes = []*labNode{l.startWithWeed("n1"), l.startWithWeed("n2"), l.startWithWeed("n3")}
	l.fill(l.client, 20)
	require.NoError(t, l.move(SeaweedFS))
	storetest.Run(t, l.client)
	for port := range uint16(4) {
		l.checkNeedsCertificate(fmt.Sprint("127.0.0.1:", l.nodes[0].self.SeaweedFS.Port()+port, "/status"), "")
	}

	t.Log("a chunk rots on one server")
	l.checkSeaweedRepair()

	t.Log("each node in turn loses its disk")
	for i, n := range l.nodes {
		doomed := storetest.Put(t, l.client, storetest.Random(1<<20))
		n.stop()
		l.check(l.client)
		l.fill(l.client, 10)
		require.NoError(t, l.client.Delete(t.Context(), doomed))
		assert.Positive(t, l.status().Engines[0].MissingCopy)
		l.replace(i)
		l.waitHealthy()
	}

	t.Log("a master is replaced by a node at another address")
	l.nodes[0].stop()
	require.NoError(t, l.client.holders.Delete(t.Context(), cluster.ObjectsKey("n1")))
	l.nodes[0] = l.startWithWeed("n4")
	l.waitHealthy()
	l.fill(l.client, 10)

	t.Log("all nodes restart")
	for _, n := range l.nodes {
		n.stop()
	}
	for i, n := range l.nodes {
		l.nodes[i] = l.start(n.cfg)
	}
	l.waitHealthy()
	l.fill(l.client, 10)

	l.client.cfg.Objects.SweepAfter = 0
	_, err := l.sweep(l.owner())
	require.NoError(t, err)
	l.check(l.client)
	require.NoError(t, l.move(Files))
	l.check(l.client)
	assert.Less(t, l.volumeBytes(), int64(64<<10), "no chunk has leaked")
}

// The S3 engine against a server that shares no code with it.
func TestS3EngineOnSeaweedFSGateway(t *testing.T) {
	dir, ports := t.TempDir(), testkit.FreePorts(t, 8)
	const identities = `{"identities":[{"name":"a","actions":["Admin"],"credentials":[{"accessKey":"id","secretKey":"s"}]}]}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600))
	weed := exec.CommandContext(t.Context(), weedProgram(t), "-logtostderr", "server", "-ip=127.0.0.1", "-dir=.", "-s3",
		"-s3.config=s3.json", "-s3.port.iceberg=0", "-master.telemetry=false", "-master.peers=none", "-volume.max=100")
	for i, server := range []string{"master", "volume", "filer", "s3"} {
		weed.Args = append(weed.Args,
			fmt.Sprintf("-%s.port=%d", server, ports[i]), fmt.Sprintf("-%s.port.grpc=%d", server, ports[i+4]))
	}
	weed.Dir, weed.Env = dir, []string{"HOME=" + dir}
	require.NoError(t, weed.Start())
	t.Cleanup(func() {
		_ = weed.Wait() // killed
		for _, port := range ports {
			sockets, _ := filepath.Glob(filepath.Join(os.TempDir(), fmt.Sprintf("seaweedfs-*-%d.sock", port)))
			for _, socket := range sockets {
				assert.NoError(t, os.Remove(socket))
			}
		}
	})
	open := func(secret string) *s3.Bucket {
		url := fmt.Sprintf("http://127.0.0.1:%d/bucket/a prefix+ü", ports[3])
		bucket, err := s3.New(s3.Options{URL: url, Region: "us-east-1", AccessKeyID: "id", SecretAccessKey: secret})
		require.NoError(t, err)
		return bucket
	}
	bucket := open("s")
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		_, err := bucket.Put(t.Context(), "creates/the-bucket", storetest.Midway(func() {}), 0)
		return err == nil, fmt.Sprint(err)
	})
	storetest.Run(t, bucket)
	_, err := open("wrong").Stat(t.Context(), "creates/the-bucket")
	assert.ErrorContains(t, err, "SignatureDoesNotMatch")
}
