package loopfs_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/internal/cephlab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/machine/loopfs"
	"github.com/mulgadc/spinifex/providers/machine/machinetest"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/luks"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

// image is an image in a real pool, with a Pool of its own.
type image struct {
	*rbd.Pool
	t     *testing.T
	lab   *cephlab.Lab
	blobs objectstore.Store
	full  *atomic.Bool

	name       string
	size       int64
	passphrase []byte
}

func TestReplicated(t *testing.T) {
	require.NoError(t, rbd.Check(t.Context()))
	lab := cephlab.Start(t)
	access := rbd.Access{Config: lab.Access.Config(), Pool: lab.Access.Pool, User: lab.Access.User, Key: lab.Access.Key}
	run := func(name string, test func(*testing.T, image), kinds ...string) {
		for _, kind := range kinds {
			t.Run(name+"/"+kind, func(t *testing.T) {
				mapper := luks.NewMapper(t.TempDir(), "")
				t.Cleanup(func() { assert.NoError(t, mapper.CloseAll(context.Background())) })
				i := image{t: t, lab: lab, blobs: files.New(t.TempDir(), nil), full: new(atomic.Bool), size: 128 << 20}
				i.Pool = rbd.New(rbd.Options{
					Dir:    mapper.Dir(),
					Access: func(context.Context) (rbd.Access, error) { return access, nil },
					Full:   func(context.Context) bool { return i.full.Load() },
				})
				if kind == "encrypted" {
					i.passphrase = []byte(machinetest.Passphrase)
				}
				test(t, i.create(name+"-"+kind, ""))
			})
		}
	}
	run("writes", concurrentWritesAreIntact, "plain", "encrypted")
	run("snapshot", snapshotAndRestore, "plain", "encrypted")
	run("format", formatOnlyIfBlank, "plain", "encrypted")
	run("fence", fencedWriterFails, "plain")
	run("killed", killedDaemonLosesNoFlushedWrite, "plain")
	run("lock", abandonedLockIsBroken, "plain")
	run("holes", punchedHolesAreZerosAndFree, "plain")
	run("full", fullPoolIsAnError, "plain")
}

func (i image) storedSize() int64 {
	if i.passphrase != nil {
		return i.size + luks.HeaderSize
	}
	return i.size
}

func (i image) restore(target volume.Target, manifest string) error {
	if i.passphrase != nil {
		return target.RestoreEncrypted(i.t.Context(), i.blobs, manifest, passphrase)
	}
	return target.Restore(i.t.Context(), i.blobs, manifest)
}

// create returns a new image of the same kind.
func (i image) create(name, manifest string) image {
	i.name = name
	fill := func(target volume.Target) error { return i.restore(target, manifest) }
	require.NoError(i.t, i.Create(i.t.Context(), name, i.storedSize(), fill))
	return i
}

func (i image) attach(as string) (path, client string) {
	i.t.Helper()
	client, err := i.Attach(i.t.Context(), as, i.name, i.passphrase)
	require.NoError(i.t, err)
	path, err = i.Open(i.t.Context(), as, i.size)
	require.NoError(i.t, err)
	return path, client
}

func (i image) detach(as, client string) {
	i.t.Helper()
	require.NoError(i.t, i.Detach(i.t.Context(), as))
	require.NoError(i.t, i.Retire(i.t.Context(), i.name, client))
}

// blocklistedFor returns how long a client stays blocklisted, or 0.
func (i image) blocklistedFor(client string) time.Duration {
	for line := range strings.Lines(i.lab.Admin(i.t, "ceph", "osd", "blocklist", "ls")) {
		if until, found := strings.CutPrefix(strings.TrimSpace(line), client+" "); found {
			at, err := time.Parse("2006-01-02T15:04:05.999999-0700", until)
			require.NoError(i.t, err)
			return time.Until(at)
		}
	}
	return 0
}

func writeSynced(path, text string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// QEMU 7.2's FUSE export corrupts concurrent writes unless librbd copies them immediately.
func concurrentWritesAreIntact(t *testing.T, i image) {
	const writers, writesEach, maxWrite = 32, 24, 128 << 10
	want := make([][]byte, writers)
	path, client := i.attach("a")
	mounted(t, path, func(root string) {
		var group errgroup.Group
		for n := range writers {
			group.Go(func() (err error) {
				want[n], err = writeDirect(fmt.Sprint(root, "/", n), uint64(n), writesEach, maxWrite)
				return err
			})
		}
		i.size *= 2
		_, err := i.Open(t.Context(), "a", i.size) // a resize pauses the export's requests
		require.NoError(t, errors.Join(err, group.Wait()))
		require.ErrorIs(t, i.Detach(t.Context(), "a"), storagedaemon.ErrBusy)
	})
	i.detach("a", client)
	assert.Zero(t, i.blocklistedFor(client), "a clean exit needs no entry")

	path, _ = i.attach("b")
	mounted(t, path, func(root string) {
		for n := range writers {
			assert.True(t, bytes.Equal(want[n], readFile(t, fmt.Sprint(root, "/", n))), "file %d is damaged", n)
		}
		var stat unix.Statfs_t
		require.NoError(t, unix.Statfs(root, &stat))
		assert.Greater(t, stat.Blocks*uint64(stat.Bsize), uint64(192<<20))
	})
}

func snapshotAndRestore(t *testing.T, i image) {
	i.size = 10 << 30
	content := marker + string(bytes.Repeat([]byte(rand.Text()), 400_000))
	path, client := i.attach("a")
	mounted(t, path, func(root string) {
		require.NoError(t, writeSynced(root+"/note", content))
		require.NoError(t, i.Snapshot(t.Context(), i.name+"@s"))
		require.NoError(t, writeSynced(root+"/note", "later"))
	})
	var manifest string
	require.NoError(t, i.Read(t.Context(), i.name+"@s", func(source volume.Source) (err error) {
		assert.Less(t, len(source.Chunks), 50, "only allocated objects are read")
		options := volume.UploadOptions{Prefix: "snapshots/s/", Encrypted: i.passphrase != nil}
		manifest, err = source.Upload(t.Context(), i.blobs, options)
		return err
	}))

	// The same snapshot restores to an image and to a file.
	copied, _ := i.create(i.name+"-copy", manifest).attach("b")
	store := volume.NewStore(t.TempDir())
	draft, err := store.Create("file", i.storedSize())
	require.NoError(t, err)
	defer draft.Close()
	require.NoError(t, errors.Join(i.restore(draft.Target, manifest), draft.Commit()))
	local := store.Path("file")
	if i.passphrase != nil {
		d := newDisk(t, 1<<20)
		d.File = local
		local = d.Open()
	}
	for _, disk := range []string{copied, local} {
		mounted(t, disk, func(root string) { assert.True(t, content == string(readFile(t, root+"/note")), disk) })
	}

	names, err := i.List(t.Context(), i.name)
	require.NoError(t, err)
	assert.ElementsMatch(t, []string{i.name, i.name + "@s", i.name + "-copy"}, names)
	i.detach("a", client)
	for range 2 {
		require.NoError(t, i.Remove(t.Context(), i.name))
	}
	_, err = i.Attach(t.Context(), "a", i.name, i.passphrase)
	require.ErrorIs(t, err, rbd.ErrNotFound)
	require.ErrorIs(t, i.Read(t.Context(), i.name+"@s", nil), rbd.ErrNotFound)
}

func formatOnlyIfBlank(t *testing.T, i image) {
	writeJunk := func(path, head string) error {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, headErr := f.WriteString(head)
		_, err = f.WriteAt([]byte(marker), 100<<20)
		return errors.Join(headErr, err, f.Sync(), f.Close())
	}
	path, client := i.attach("a")
	if i.passphrase == nil {
		require.NoError(t, writeJunk(path, "spinifex: this disk is being formatted\n"))
	} else {
		err := luks.Initialize(path, func() error { return errors.Join(writeJunk(path, ""), assert.AnError) })
		require.ErrorIs(t, err, assert.AnError)
	}
	i.detach("a", client)
	path, _ = i.attach("b")
	mounted(t, path, func(root string) { assert.DirExists(t, root+"/lost+found", "an interrupted format is repeated") })

	path, _ = i.create(i.name+"-used", "").attach("c")
	require.NoError(t, writeJunk(path, ""))
	_, err := loopfs.Open(t.Context(), path, false)
	require.ErrorContains(t, err, "is not blank")
}

func fencedWriterFails(t *testing.T, i image) {
	oldPath, oldClient := i.attach("old")
	old, err := loopfs.Open(t.Context(), oldPath, false)
	require.NoError(t, err)
	require.NoError(t, writeSynced(old.Path()+"/note", "acknowledged"))
	_, idleClient := i.attach("idle") // it has never written, and so has no lock
	thaw := freezeDaemon(t, oldPath)

	began := time.Now()
	require.NoError(t, errors.Join(i.Fence(t.Context(), i.name, oldClient), i.Fence(t.Context(), i.name, idleClient)))
	path, client := i.attach("new")
	mounted(t, path, func(root string) {
		assert.Equal(t, "acknowledged", string(readFile(t, root+"/note")))
		require.NoError(t, writeSynced(root+"/note", "from the new writer"))
		assert.Less(t, time.Since(began), 25*time.Second, "the new writer does not wait for the old lock")
		thaw()
		require.Error(t, writeSynced(old.Path()+"/note", "late"))
		require.Error(t, writeSynced(filepath.Join(oldPath, "../../idle/disk"), "late"))
		require.NoError(t, i.Fence(t.Context(), i.name, oldClient), "a late fence leaves the new writer alone")
		require.NoError(t, writeSynced(root+"/other", "still works"))
	})
	assert.Greater(t, i.blocklistedFor(oldClient), 9*365*24*time.Hour)
	testkit.Eventually(t, time.Minute, func() (bool, string) { return !i.Works("old"), "the blocklist is noticed" })
	assert.True(t, i.Works("new"))

	old.Close()
	require.NoError(t, loopfs.Released(t.Context(), oldPath))
	require.NoError(t, i.Detach(t.Context(), "old"))
	i.detach("new", client)
	path, _ = i.attach("old")
	mounted(t, path, func(root string) { assert.Equal(t, "from the new writer", string(readFile(t, root+"/note"))) })
}

func freezeDaemon(t *testing.T, disk string) (thaw func()) {
	var pid int
	_, err := fmt.Sscan(string(readFile(t, filepath.Join(filepath.Dir(disk), "pid"))), &pid)
	require.NoError(t, err)
	require.NoError(t, unix.Kill(pid, unix.SIGSTOP))
	thawed := false
	thaw = func() {
		if !thawed {
			thawed = true
			assert.NoError(t, unix.Kill(pid, unix.SIGCONT))
		}
	}
	t.Cleanup(thaw)
	return thaw
}

func killedDaemonLosesNoFlushedWrite(t *testing.T, i image) {
	path, client := i.attach("a")
	mounted(t, path, func(root string) {
		// While the OSD accepts no writes, an fsync must not return.
		i.lab.Admin(t, "ceph", "osd", "pause")
		synced := make(chan error, 1)
		go func() { synced <- writeSynced(root+"/note", marker) }()
		select {
		case err := <-synced:
			synced <- errors.Join(err, errors.New("fsync has returned without the OSD"))
		case <-time.After(time.Second):
		}
		i.lab.Admin(t, "ceph", "osd", "unpause")
		require.NoError(t, <-synced)

		require.NoError(t, i.Kill(t.Context(), "a"))
		assert.False(t, i.Works("a"))
		require.Error(t, writeSynced(root+"/other", "lost"))
	})
	began := time.Now()
	i.detach("a", client)
	path, _ = i.attach("a")
	mounted(t, path, func(root string) { assert.Equal(t, marker, string(readFile(t, root+"/note"))) })
	assert.Less(t, time.Since(began), 25*time.Second, "the new daemon does not wait for the old lock")
	assert.InDelta(t, 1, i.blocklistedFor(client).Hours(), 0.1)
}

// A killed tool leaves a lock that nobody has on record, and so does any client in a full pool.
func abandonedLockIsBroken(t *testing.T, i image) {
	for range 2 {
		path, client := i.attach("a")
		require.NoError(t, writeSynced(path, marker))
		require.NoError(t, i.Kill(t.Context(), "a"))
		i.lab.Admin(t, "ceph", "osd", "blocklist", "add", client) // ends its watch, which would take 30 s
	}
	require.NoError(t, i.Remove(t.Context(), i.name))
}

func punchedHolesAreZerosAndFree(t *testing.T, i image) {
	path, _ := i.attach("a")
	disk, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	defer disk.Close()
	want := bytes.Repeat([]byte{1}, 12<<20)
	_, err = disk.Write(want)
	require.NoError(t, err)
	for at, length := range map[int64]int64{512: 1024, 4<<20 - 512: 4<<20 + 1024} {
		const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
		require.NoError(t, unix.Fallocate(int(disk.Fd()), punch, at, length))
		clear(want[at : at+length])
	}
	require.NoError(t, disk.Sync())
	require.NoError(t, disk.Truncate(i.size), "a virtual machine's QEMU does this to learn the size")
	require.NoError(t, i.Read(t.Context(), i.name, func(source volume.Source) error {
		assert.Equal(t, []int64{0, 8 << 20}, source.Chunks)
		_, err := source.Upload(t.Context(), i.blobs, volume.UploadOptions{Prefix: "snapshots/s/"})
		return err
	}))
	got, err := io.ReadAll(io.NewSectionReader(disk, 0, int64(len(want))))
	require.NoError(t, err)
	assert.True(t, bytes.Equal(want, got))
}

func fullPoolIsAnError(t *testing.T, i image) {
	// Ceph makes writes wait in a full pool, as it does in a paused one. The lab has no manager to notice a full one.
	i.lab.Admin(t, "ceph", "osd", "pause")
	defer i.lab.Admin(t, "ceph", "osd", "unpause")
	time.AfterFunc(time.Second, func() { i.full.Store(true) })
	require.ErrorIs(t, i.Create(t.Context(), "more", i.size, nil), rbd.ErrFull)
	require.ErrorIs(t, i.Snapshot(t.Context(), i.name+"@s"), rbd.ErrFull)
}
