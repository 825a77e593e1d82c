package rbd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/volume"
)

func writeData(target volume.Target) error {
	_, err := target.Disk.WriteAt([]byte("data"), 7)
	return err
}

func TestCreate_ImportsTheWrites(t *testing.T) {
	p := newFakePool(t, `import-diff*) cat >imported`)
	require.NoError(t, p.Create(t.Context(), "a", 1<<30, writeData))
	assert.Equal(t, []string{
		"rbd create --size 1073741824B --object-size 4M --image-feature " + features + " a",
		"rbd import-diff --no-progress - a",
	}, p.calls())
	assert.Equal(t, string(diffOf(extent(7, "data"))), p.file("imported"))
}

func TestCreate_FailedFillLeavesTheStreamIncomplete(t *testing.T) {
	p := newFakePool(t, `import-diff*) cat >imported; exit 33`)
	failure := errors.New("the snapshot is damaged")
	err := p.Create(t.Context(), "a", 1<<30, func(target volume.Target) error {
		return errors.Join(writeData(target), failure)
	})
	assert.ErrorIs(t, err, failure)
	assert.NotErrorIs(t, err, ErrUnavailable, "another attempt would fail too")
	assert.Equal(t, diffBanner+string(extent(7, "data")), p.file("imported"))
}

func TestCreate_ToolStopsReading(t *testing.T) {
	fill := func(target volume.Target) error {
		_, err := target.Disk.WriteAt(make([]byte, chunk), 0)
		return err
	}
	p := newFakePool(t, `import-diff*) echo "No space left on device" >&2; exit 28`)
	assert.ErrorIs(t, p.Create(t.Context(), "a", 1<<30, fill), ErrFull)
	p = newFakePool(t, `import-diff*) exit 0`)
	assert.Error(t, p.Create(t.Context(), "a", 1<<30, fill))
}

func TestFullPool_AllowsOnlyRemoval(t *testing.T) {
	p := newFakePool(t)
	p.opts.Full = func(context.Context) bool { return true }
	assert.ErrorIs(t, p.Create(t.Context(), "a", 1<<30, writeData), ErrFull)
	assert.ErrorIs(t, p.Snapshot(t.Context(), "a@s"), ErrFull)
	assert.NoError(t, p.Remove(t.Context(), "a"))
	assert.Equal(t, []string{"rbd rm --no-progress a"}, p.calls())
}

// exporting returns a pool whose image lists data in the chunks 0, 2 and 3. The export ends with a shell command.
func exporting(t *testing.T, stream []byte, end string) fakePool {
	p := newFakePool(t,
		`info*) echo '{"size":16777216}'`,
		`diff*) echo '[{"offset":0,"length":1},{"offset":9,"length":1},{"offset":12582911,"length":2}]'`,
		`export-diff*) cat exported; `+end)
	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "exported"), stream, 0o600))
	return p
}

func readAll(source volume.Source) error {
	buf := make([]byte, chunk)
	for _, offset := range source.Chunks {
		if _, err := source.Disk.ReadAt(buf, offset); err != nil {
			return err
		}
	}
	return nil
}

func TestRead_ListsEachChunkOnce(t *testing.T) {
	p := exporting(t, diffOf(extent(9, "a"), extent(3*chunk-1, "bc")), "exit 0")
	var content []string
	require.NoError(t, p.Read(t.Context(), "a@s", func(source volume.Source) error {
		assert.EqualValues(t, 4*chunk, source.Size)
		assert.Equal(t, []int64{0, 2 * chunk, 3 * chunk}, source.Chunks)
		for _, offset := range source.Chunks {
			_, data := readChunk(t, source.Disk, offset)
			content = append(content, data)
		}
		return nil
	}))
	assert.Equal(t, []string{"a", "b", "c"}, content)
}

func TestRead_Failures(t *testing.T) {
	whole := diffOf(extent(9, "a"))
	cut := whole[:len(whole)-1]
	read := func(p fakePool) error { return p.Read(t.Context(), "a@s", readAll) }
	assert.ErrorIs(t, read(exporting(t, cut, "exit 2")), ErrNotFound, "the tool knows why its output ends")
	assert.ErrorIs(t, read(exporting(t, cut, "exit 0")), errTruncated)
	assert.ErrorIs(t, read(exporting(t, whole, "exit 5")), ErrUnavailable)
	assert.ErrorContains(t, read(exporting(t, diffOf(extent(chunk, "a")), "exit 0")), "not listed")
	assert.ErrorContains(t, read(newFakePool(t, `info*) echo '{"size":'`)), "decode the output of rbd info")

	failure := errors.New("the upload failed")
	err := exporting(t, whole, "exec cat /dev/zero").Read(t.Context(), "a@s", func(volume.Source) error {
		return failure
	})
	assert.Equal(t, failure, err, "a tool that has more to write is stopped")
}

func TestRemove_PurgesSnapshotsOnlyIfNecessary(t *testing.T) {
	p := newFakePool(t, `rm*) test -e purged || exit 39`, `"snap purge"*) : >purged`)
	require.NoError(t, p.Remove(t.Context(), "a"))
	const remove = "rbd rm --no-progress a"
	assert.Equal(t, []string{remove, "rbd snap purge --no-progress a", remove}, p.calls())
}

func TestRemove_MissingIsNoError(t *testing.T) {
	p := newFakePool(t, `*) exit 2`)
	assert.NoError(t, p.Remove(t.Context(), "a"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	assert.NoError(t, p.Remove(ctx, "a@s"), "the removal of a snapshot is not cancelled")
	assert.Equal(t, []string{"rbd rm --no-progress a", "rbd snap rm --no-progress a@s"}, p.calls())

	p = newFakePool(t, `*) echo "error opening pool" >&2; exit 2`)
	assert.ErrorIs(t, p.Remove(t.Context(), "a"), ErrUnavailable, "the image may still exist")
}

func TestList_OpensOnlyImagesWithThePrefix(t *testing.T) {
	p := newFakePool(t,
		`ls*) echo '["vol-a","other","vol-gone"]'`,
		`"snap ls vol-a "*) echo '[{"name":"s1"},{"name":"s2"}]'`,
		`"snap ls vol-gone "*) exit 2`,
		`*) exit 1`)
	names, err := p.List(t.Context(), "vol-")
	require.NoError(t, err)
	assert.Equal(t, []string{"vol-a", "vol-a@s1", "vol-a@s2", "vol-gone"}, names)
}
