package cephlab

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

const blockSize = 4096

// Attachment is an image of any cluster that the host's QEMU has attached, as an agent would.
type Attachment struct {
	Image string
	// Data is what has been written.
	Data []byte

	t    testing.TB
	pool *rbd.Pool
	path string
}

// Attach attaches an image until the test ends.
func Attach(t testing.TB, access cephapi.Access, image string) *Attachment {
	t.Helper()
	dir := t.TempDir()
	login := rbd.Access{Config: access.Config(), Pool: access.Pool, User: access.User, Key: access.Key}
	a := &Attachment{t: t, Image: image, pool: rbd.New(rbd.Options{
		Dir:    dir,
		Access: func(context.Context) (rbd.Access, error) { return login, nil },
		Full:   func(context.Context) bool { return false },
	})}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the log of the attachment:", storagedaemon.Daemon{Dir: filepath.Join(dir, image)}.Log())
		}
		assert.NoError(t, a.pool.Kill(context.Background(), image))
		assert.NoError(t, a.pool.Detach(context.Background(), image))
	})
	_, err := a.pool.Attach(t.Context(), image, image, nil)
	require.NoError(t, err)
	a.path, err = a.pool.Open(t.Context(), image, 0)
	require.NoError(t, err)
	return a
}

// Write appends a block durably. Another process does it, because a write to a pool that hangs cannot be interrupted.
func (a *Attachment) Write() {
	a.t.Helper()
	block := make([]byte, blockSize)
	_, _ = rand.Read(block) // it never fails
	var stderr bytes.Buffer
	seek := fmt.Sprint("seek=", len(a.Data)/blockSize)
	cmd := exec.Command("dd", "of="+a.path, fmt.Sprint("bs=", blockSize), seek, "conv=notrunc,fsync")
	cmd.Stdin = bytes.NewReader(block)
	cmd.Stderr = &stderr
	done := make(chan error, 1)
	go func() { done <- cmd.Run() }()
	select {
	case err := <-done:
		require.NoError(a.t, err, "%s", &stderr)
	case <-time.After(commandTimeout):
		require.FailNow(a.t, "the write hangs")
	}
	a.Data = append(a.Data, block...)
}
