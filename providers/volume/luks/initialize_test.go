package luks

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

const (
	fileSize = HeaderSize + 8<<20
	// lastByte is far enough from the header for hasData to need several reads.
	lastByte = fileSize - 1
)

var errInterrupted = errors.New("interrupted")

// testDisk is the directory of an open disk, with a plain file in place of the encrypted one.
type testDisk struct {
	t    *testing.T
	path string
	file *os.File
}

func newDisk(t *testing.T) testDisk {
	path := filepath.Join(t.TempDir(), diskName)
	file, err := os.Create(EncryptedFile(path))
	require.NoError(t, err)
	t.Cleanup(func() { _ = file.Close() })
	require.NoError(t, file.Truncate(fileSize))
	d := testDisk{t: t, path: path, file: file}
	d.write(0, 'L')
	return d
}

func newRemoteDisk(t *testing.T) testDisk {
	d := newDisk(t)
	d.attachAs("vol-1")
	return d
}

func (d testDisk) attachAs(id string) {
	require.NoError(d.t, DecryptRemote(&storagedaemon.Config{}, filepath.Dir(d.path), id, []byte("secret")))
}

// hasAttributes reports whether the file system can mark the file. tmpfs cannot before Linux 6.6.
func (d testDisk) hasAttributes() bool {
	return !errors.Is(unix.Fsetxattr(int(d.file.Fd()), "user.probe", []byte("1"), 0), unix.ENOTSUP)
}

func (d testDisk) write(offset int64, data ...byte) {
	_, err := d.file.WriteAt(data, offset)
	require.NoError(d.t, err)
}

func (d testDisk) byteAt(offset int64) byte {
	b := make([]byte, 1)
	_, err := d.file.ReadAt(b, offset)
	require.NoError(d.t, err)
	return b[0]
}

// initialize reports whether Initialize wrote to the disk. The write ends with result.
func (d testDisk) initialize(result error) (wrote bool) {
	err := Initialize(d.path, func() error {
		wrote = true
		d.write(lastByte, 1)
		return result
	})
	require.ErrorIs(d.t, err, result)
	return wrote
}

func onBothKinds(t *testing.T, test func(*testing.T, testDisk)) {
	t.Run("local", func(t *testing.T) { test(t, newDisk(t)) })
	t.Run("remote", func(t *testing.T) { test(t, newRemoteDisk(t)) })
}

func TestInitialize_WritesOnce(t *testing.T) {
	onBothKinds(t, func(t *testing.T, d testDisk) {
		d.write(HeaderSize, make([]byte, 1<<20)...) // allocated zeros, as after a copy, are no data
		assert.True(t, d.initialize(nil))
		assert.False(t, d.initialize(nil))
		assert.EqualValues(t, 1, d.byteAt(lastByte))
	})
}

func TestInitialize_KeepsAGuestsData(t *testing.T) {
	for _, offset := range []int64{HeaderSize, HeaderSize + 256<<10, lastByte} {
		onBothKinds(t, func(t *testing.T, d testDisk) {
			d.write(HeaderSize, make([]byte, 1<<20)...)
			d.write(offset, 7)
			assert.False(t, d.initialize(nil), "data at %d", offset)
		})
	}
}

func TestInitialize_RepeatsAnInterruptedWrite(t *testing.T) {
	onBothKinds(t, func(t *testing.T, d testDisk) {
		require.True(t, d.initialize(errInterrupted))
		marked := isRemote(d.path) || d.hasAttributes()
		assert.Equal(t, marked, d.initialize(nil))
		assert.False(t, d.initialize(nil))
	})
}

func TestDiscardUnfinished_ProtectsLaterData(t *testing.T) {
	onBothKinds(t, func(t *testing.T, d testDisk) {
		discard := func() error { return discardUnfinished(d.file.Name()) }
		if isRemote(d.path) {
			discard = func() error { return DiscardUnfinishedRemote(d.path) }
		}
		d.initialize(errInterrupted)
		require.NoError(t, discard())
		assert.Equal(t, isRemote(d.path) || d.hasAttributes(), d.byteAt(lastByte) == 0, "the disk is empty")
		assert.EqualValues(t, 'L', d.byteAt(0))

		d.write(HeaderSize, 7) // a virtual machine uses the raw disk
		require.NoError(t, discard())
		assert.False(t, d.initialize(nil))
		assert.EqualValues(t, 7, d.byteAt(HeaderSize))
	})
}

func TestDiscardUnfinishedRemote_IgnoresTheMarkInACopy(t *testing.T) {
	d := newRemoteDisk(t)
	d.initialize(errInterrupted)
	d.attachAs("vol-10")
	require.NoError(t, DiscardUnfinishedRemote(d.path))
	assert.EqualValues(t, 1, d.byteAt(lastByte))
}
