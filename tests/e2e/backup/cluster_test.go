package backup

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestCluster backs up three nodes while clients overwrite objects, and again with one node down.
func TestCluster(t *testing.T) {
	t.Parallel()
	const hotKeys = 4
	nodes, target := cloud.Form(t, cloud.Options{Binary: binary}, 3), t.TempDir()
	testkit.Eventually(t, patience, func() (bool, string) {
		r := nodes[0].Spinifex("doctor")
		return r.Status == 0 && !strings.Contains(r.Stdout, "format"), r.Stdout + r.Stderr
	})
	_, err := client(nodes[0]).CreateBucket(&s3.CreateBucketInput{Bucket: new(bucket)})
	require.NoError(t, err)
	data := objects{}
	data.put(t, nodes[1], 30, 1, 100<<10)

	loading, stop := context.WithCancel(t.Context())
	defer stop()
	var writers errgroup.Group
	for i := range hotKeys {
		c, key := client(nodes[i%len(nodes)]), fmt.Sprint("hot-", i)
		overwrite := func() error {
			_, err := c.PutObject(&s3.PutObjectInput{Bucket: new(bucket), Key: &key, Body: strings.NewReader(key)})
			return err
		}
		require.NoError(t, overwrite())
		writers.Go(func() (err error) {
			for err == nil && loading.Err() == nil {
				err = overwrite()
			}
			return err
		})
		data[key] = []byte(key)
	}
	underLoad := create(t, nodes[0], nil, target)
	stop()
	require.NoError(t, writers.Wait())

	nodes[1].Stop()
	withoutNode := t.TempDir()
	testkit.Eventually(t, patience, func() (bool, string) { // until the streams have new leaders
		r := nodes[2].Spinifex("backups", "create", withoutNode)
		t.Log(r.Status, r.Stdout, r.Stderr)
		return r.Status == 0, r.Stdout + r.Stderr
	})
	assert.Contains(t, exits(t, 0, nodes[2].Spinifex("backups", "verify", target)), underLoad.ID)
	nodes[0].Kill()
	nodes[2].Kill()

	for _, source := range []string{target, withoutNode} {
		fresh := newMachine(t)
		exits(t, 0, fresh.Spinifex("restore", source, "--key", keyFile(nodes[2])))
		fresh.Start()
		fresh.WaitReady()
		data.check(t, fresh)
		exits(t, 0, fresh.Spinifex("objects", "status"))
	}
}
