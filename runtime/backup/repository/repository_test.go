package repository

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// memoryCloud is the source of a backup, and the engine of a restore.
type memoryCloud struct {
	state []byte
	mu    sync.Mutex
	blobs map[string][]byte
	// opened counts the reads of a backup, and puts the writes of a restore.
	opened, puts int
	failures     map[string]error
}

func newCloud(blobs, size int) *memoryCloud {
	c := &memoryCloud{blobs: map[string][]byte{}, state: randomBytes(20 << 10)}
	for i := range blobs {
		c.blobs[fmt.Sprint("s3/blob-", i)] = randomBytes(size)
	}
	return c
}

func (c *memoryCloud) List(_ context.Context, visit func(objectstore.Info) error) error {
	for name, data := range c.blobs {
		if err := visit(objectstore.Info{Key: name, Size: int64(len(data)), Written: time.Unix(1, 0)}); err != nil {
			return err
		}
	}
	return nil
}

func (c *memoryCloud) Open(_ context.Context, name string) (io.ReadCloser, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opened++
	return io.NopCloser(bytes.NewReader(c.blobs[name])), c.failures[name]
}

// engine is the part of a memoryCloud that a restore writes to.
type engine struct {
	objectstore.Store
	cloud *memoryCloud
}

func (e engine) Put(ctx context.Context, name string, body io.Reader, size int64) (int64, error) {
	data, err := io.ReadAll(objectstore.NewBody(ctx, body, size))
	e.cloud.mu.Lock()
	defer e.cloud.mu.Unlock()
	if err == nil {
		e.cloud.puts++
		e.cloud.blobs[name] = data
	}
	return size, err
}

func (e engine) Get(_ context.Context, name string, _, _ int64) (io.ReadCloser, error) {
	e.cloud.mu.Lock()
	defer e.cloud.mu.Unlock()
	data, found := e.cloud.blobs[name]
	if !found {
		return nil, objectstore.ErrNotFound
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

// site is a directory with a repository.
type site struct {
	t      *testing.T
	dir    string
	target Target
	sealer *seal.Sealer
	clock  atomic.Int64
}

func newSite(t *testing.T) *site {
	sealer, err := seal.New(randomBytes(seal.KeySize), "test.key")
	require.NoError(t, err)
	dir := t.TempDir()
	return &site{t: t, dir: dir, target: InDirectory(dir), sealer: sealer}
}

func (s *site) open() *Repository {
	repo, err := Init(s.t.Context(), s.target, s.sealer)
	require.NoError(s.t, err)
	return repo
}

func (s *site) tryBackup(repo *Repository, state []byte, source Source) (Backup, error) {
	ctx := s.t.Context()
	w, err := repo.NewBackup(ctx)
	if err != nil {
		return Backup{}, err
	}
	defer w.Close(ctx)
	err = w.AddState("KV_customers", func(content io.Writer) (json.RawMessage, error) {
		_, err := content.Write(state)
		return json.RawMessage(`"metadata"`), err
	})
	if err == nil {
		err = w.AddBlobs(ctx, source)
	}
	if err != nil {
		return Backup{}, err
	}
	return w.Commit(ctx, Backup{Created: time.Unix(s.clock.Add(1), 0)})
}

// backup returns a new backup of a cloud, and the bytes that it transferred in both directions.
func (s *site) backup(c *memoryCloud) (Backup, int64) {
	s.t.Helper()
	repo := s.open()
	b, err := s.tryBackup(repo, c.state, c)
	require.NoError(s.t, err)
	written, read := repo.Transferred()
	return b, written + read
}

func (s *site) restoreInto(c *memoryCloud, id string) Damage {
	s.t.Helper()
	ctx := s.t.Context()
	reader, err := s.open().OpenBackup(ctx, id)
	require.NoError(s.t, err)
	defer reader.Close()
	readState := func(metadata json.RawMessage, content io.Reader) (err error) {
		assert.JSONEq(s.t, `"metadata"`, string(metadata))
		c.state, err = io.ReadAll(content)
		return err
	}
	for _, stream := range reader.Streams() {
		require.NoError(s.t, reader.ReadStream(ctx, stream, readState))
	}
	damage, err := reader.RestoreBlobs(ctx, engine{cloud: c})
	require.NoError(s.t, err)
	return damage
}

func (s *site) requireRestores(id string, want *memoryCloud) {
	s.t.Helper()
	got := newCloud(0, 0)
	require.Zero(s.t, s.restoreInto(got, id).Count)
	require.True(s.t, bytes.Equal(want.state, got.state), "the state differs")
	require.Len(s.t, got.blobs, len(want.blobs))
	for name, data := range want.blobs {
		require.True(s.t, bytes.Equal(data, got.blobs[name]), "%s differs", name)
	}
}

func (s *site) verify() Report {
	s.t.Helper()
	report, err := s.open().Verify(s.t.Context())
	require.NoError(s.t, err)
	return report
}

func (s *site) prune(opts PruneOptions) Pruned {
	s.t.Helper()
	pruned, err := s.open().Prune(s.t.Context(), opts)
	require.NoError(s.t, err)
	return pruned
}

// files returns the paths of the files in a folder of the repository, and their total size.
func (s *site) files(folder string) (paths []string, size int64) {
	require.NoError(s.t, InDirectory(s.dir).List(s.t.Context(), folder, func(info objectstore.Info) error {
		paths = append(paths, filepath.Join(s.dir, Folder, info.Key))
		size += info.Size
		return nil
	}))
	return paths, size
}

func (s *site) flipByte(path string, offset int) {
	data, err := os.ReadFile(path)
	require.NoError(s.t, err)
	data[offset] ^= 1
	require.NoError(s.t, os.WriteFile(path, data, 0o600))
}

func TestBackup_RestoresEverySize(t *testing.T) {
	s, c := newSite(t), newCloud(segmentBlobs+10, 10)
	for _, size := range []int{0, 1, blobChunkSize - 1, blobChunkSize, blobChunkSize + 1, 5 * blobChunkSize} {
		c.blobs[fmt.Sprint("s3/size-", size)] = randomBytes(size)
	}
	c.blobs["s3/zeros"] = make([]byte, 3*blobChunkSize)
	c.state = append(randomBytes(2<<20), make([]byte, 200<<10)...)
	b, _ := s.backup(c)
	assert.EqualValues(t, len(c.blobs), b.Blobs)
	s.requireRestores("", c)
	assert.Empty(t, s.verify().DamagedFiles)
}

func TestBackup_HidesNamesAndContent(t *testing.T) {
	s, c := newSite(t), newCloud(0, 0)
	c.blobs["s3/customers"] = []byte("customers")
	c.state = []byte("customers")
	s.backup(c)
	require.NoError(t, filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			data, _ := os.ReadFile(path)
			assert.NotContains(t, path+string(data), "customers")
		}
		return err
	}))
	_, err := Init(t.Context(), s.target, newSite(t).sealer)
	require.ErrorIs(t, err, ErrKey)
}

func TestBackup_AfterKeyRotation(t *testing.T) {
	s, c := newSite(t), newCloud(3, 100)
	file := &seal.File{Path: filepath.Join(t.TempDir(), "sealing.key")}
	require.NoError(t, file.Import(s.sealer))
	first, _ := s.backup(c)
	old := s.sealer

	id, err := file.Generate()
	require.NoError(t, err)
	state := old.State()
	state.Serial++
	state.Keys = append(state.Keys, seal.KeyState{ID: id})
	state.Current = id
	require.NoError(t, file.Apply(state))
	s.sealer, err = file.Load()
	require.NoError(t, err)
	later := newCloud(3, 101)
	second, _ := s.backup(later)
	s.requireRestores(first.ID, c)
	s.requireRestores(second.ID, later)

	s.sealer = old
	s.requireRestores(first.ID, c)
	_, err = s.open().OpenBackup(t.Context(), "")
	require.ErrorIs(t, err, ErrKey)
	require.ErrorContains(t, err, "this file opens is "+first.ID)
	_, err = s.open().Backups(t.Context())
	require.ErrorContains(t, err, "this file opens is "+first.ID)
	_, err = s.open().Prune(t.Context(), PruneOptions{})
	require.ErrorIs(t, err, ErrKey, "the newer backup's data would look unused")
}

func TestBackup_TransfersOnlyChanges(t *testing.T) {
	s, c := newSite(t), newCloud(1000, 8<<10)
	c.state = randomBytes(2 << 20)
	first, full := s.backup(c)
	for i := range 10 {
		delete(c.blobs, fmt.Sprint("s3/blob-", i*100))
		c.blobs[fmt.Sprint("s3/new-", i)] = randomBytes(8 << 10)
	}
	c.state = append(c.state[:1<<20:1<<20], c.state[1<<20+20<<10:]...)
	c.state = append(c.state, randomBytes(20<<10)...)
	c.opened = 0
	second, changed := s.backup(c)
	assert.Less(t, changed, full*3/100)
	assert.Equal(t, 10, c.opened)
	assert.Equal(t, first.Blobs, second.Blobs)
	s.requireRestores(second.ID, c)
}

// deletingCloud deletes a blob just after it has first listed it.
type deletingCloud struct {
	*memoryCloud
	doomed string
	listed bool
}

func (c *deletingCloud) List(ctx context.Context, visit func(objectstore.Info) error) error {
	if !c.listed {
		c.listed = true
		if err := visit(objectstore.Info{Key: c.doomed}); err != nil {
			return err
		}
	}
	return c.memoryCloud.List(ctx, visit)
}

func TestBackup_ListsLostBlobs(t *testing.T) {
	s, c := newSite(t), newCloud(3, 100)
	c.failures = map[string]error{
		"s3/blob-0":  objectstore.ErrCorrupt,
		"s3/blob-1":  objectstore.ErrNotFound,
		"s3/deleted": objectstore.ErrNotFound,
	}
	b, err := s.tryBackup(s.open(), c.state, &deletingCloud{memoryCloud: c, doomed: "s3/deleted"})
	require.NoError(t, err)
	assert.Equal(t, []string{
		"blob s3/blob-0: the cloud has no intact copy", "blob s3/blob-1: the cloud has no intact copy",
	}, b.Missing)
	assert.EqualValues(t, 1, b.Blobs)
}

func TestCommit_PackDeletedDuringTheBackup(t *testing.T) {
	ctx := t.Context()
	s, c := newSite(t), newCloud(3, 100)
	s.backup(c)
	w, err := s.open().NewBackup(ctx)
	require.NoError(t, err)
	defer w.Close(ctx)
	require.NoError(t, w.AddBlobs(ctx, c))
	packs, _ := s.files(packsFolder)
	require.NoError(t, os.Remove(packs[0]))
	_, err = w.Commit(ctx, Backup{Created: time.Now()})
	require.ErrorContains(t, err, "during the backup")
	manifests, _ := s.files(backupsFolder)
	assert.Len(t, manifests, 1)
}

func TestBackup_ReplacesDamagedCatalogWithoutVerify(t *testing.T) {
	ctx := t.Context()
	s, c := newSite(t), newCloud(1, 100)
	first, _ := s.backup(c)
	repo := s.open()
	m, err := repo.readManifest(ctx, first.ID)
	require.NoError(t, err)
	x, err := repo.loadIndex(ctx)
	require.NoError(t, err)
	damaged := x.chunks[chunkID(m.Catalog.Root)]
	s.flipByte(filepath.Join(s.dir, Folder, damaged.pack.name), int(damaged.offset))

	second, _ := s.backup(c)
	x, err = repo.loadIndex(ctx)
	require.NoError(t, err)
	assert.True(t, x.damage.has(damaged), "a restore may choose the damaged copy")
	s.requireRestores(second.ID, c)
}

// limitedTarget is full once it has taken a number of bytes.
type limitedTarget struct {
	Target
	room *atomic.Int64
}

func (l limitedTarget) Put(ctx context.Context, name string, data []byte) error {
	if l.room.Add(-int64(len(data))) < 0 && len(data) > 0 {
		return objectstore.ErrFull
	}
	return l.Target.Put(context.WithoutCancel(ctx), name, data)
}

func (s *site) limit(room int64) {
	limited := limitedTarget{Target: InDirectory(s.dir), room: new(atomic.Int64)}
	limited.room.Store(room)
	s.target = limited
}

func TestBackup_FullTarget(t *testing.T) {
	s, small, large := newSite(t), newCloud(3, 100), newCloud(20, 1<<20)
	first, _ := s.backup(small)
	s.limit(packSize)
	_, err := s.tryBackup(s.open(), large.state, large)
	require.ErrorIs(t, err, ErrFull)
	require.Len(t, s.verify().Backups, 1)
	s.requireRestores(first.ID, small)

	_, stored := s.files(packsFolder)
	s.target = InDirectory(s.dir)
	second, transferred := s.backup(large)
	assert.Less(t, transferred, 20<<20-stored+100<<10, "the stored packs were not used")
	s.requireRestores(second.ID, large)

	s.limit(0)
	assert.Greater(t, s.prune(PruneOptions{Remove: []string{second.ID}}).BytesFreed, int64(20<<20))
	s.requireRestores(first.ID, small)
}

func TestVerify_NextBackupRepairsDamage(t *testing.T) {
	for name, damage := range map[string]func(s *site, pack string){
		"flipped bit": func(s *site, pack string) { s.flipByte(pack, 200<<10) },
		"truncated":   func(s *site, pack string) { require.NoError(s.t, os.Truncate(pack, 200<<10)) },
		"deleted":     func(s *site, pack string) { require.NoError(s.t, os.Remove(pack)) },
	} {
		t.Run(name, func(t *testing.T) {
			s, c := newSite(t), newCloud(20, 30<<10)
			s.backup(c)
			packs, _ := s.files(packsFolder)
			damage(s, packs[0])
			assert.NotZero(t, s.verify().Backups[0].Damage.Count)

			second, _ := s.backup(c)
			s.requireRestores(second.ID, c)
			assert.Zero(t, s.verify().Backups[1].Damage.Count)
			s.prune(PruneOptions{Retention: Retention{Last: 1}})
			assert.Empty(t, s.verify().DamagedFiles)
			s.requireRestores(second.ID, c)
		})
	}
}

func TestRestoreBlobs_NamesDamagedBlobAndResumes(t *testing.T) {
	s, c := newSite(t), newCloud(20, 30<<10)
	first, _ := s.backup(c)
	packs, _ := s.files(packsFolder)
	s.flipByte(packs[0], 200<<10)
	got := newCloud(0, 0)
	damage := s.restoreInto(got, "")
	require.Len(t, damage.Items, 1)
	assert.Equal(t, damage.Items, s.verify().Backups[0].Damage.Items)
	assert.Len(t, got.blobs, 19)
	assert.NotContains(t, got.blobs, strings.TrimPrefix(damage.Items[0], "blob "))

	s.backup(c) // repairs the first backup too
	for name := range got.blobs {
		got.blobs[name] = randomBytes(30 << 10)
		break
	}
	got.puts = 0
	assert.Zero(t, s.restoreInto(got, first.ID).Count)
	assert.Equal(t, 2, got.puts)
	assert.Equal(t, c.blobs, got.blobs)
}

func TestRepository_SurvivesLossOfIndexAndMarker(t *testing.T) {
	s, c := newSite(t), newCloud(5, 100)
	s.backup(c)
	index, _ := s.files(indexFolder)
	s.flipByte(index[0], 5)
	s.flipByte(filepath.Join(s.dir, Folder, markerFile), 5)
	repo, err := Open(t.Context(), s.target, s.sealer)
	require.NoError(t, err)
	report, err := repo.Verify(t.Context())
	require.NoError(t, err)
	assert.Len(t, report.DamagedFiles, 2)
	assert.Zero(t, report.Backups[0].Damage.Count)
	s.requireRestores("", c)
}

func TestPrune_KeepsDataOfUnreadableBackup(t *testing.T) {
	s, c := newSite(t), newCloud(5, 100)
	first, _ := s.backup(c)
	s.backup(newCloud(5, 101))
	manifest := filepath.Join(s.dir, Folder, backupsFolder, first.ID)
	s.flipByte(manifest, 150)
	assert.True(t, s.verify().Backups[0].Damage.State)
	_, err := s.open().Prune(t.Context(), PruneOptions{Retention: Retention{Last: 1}})
	require.ErrorContains(t, err, "prune --backup "+first.ID)
	s.flipByte(manifest, 150)
	s.requireRestores(first.ID, c)
}

func TestPrune_RepacksAndKeepsNewestCompleteBackup(t *testing.T) {
	s, c := newSite(t), newCloud(40, 30<<10)
	first, _ := s.backup(c)
	for i := range 30 {
		delete(c.blobs, fmt.Sprint("s3/blob-", i))
	}
	complete, _ := s.backup(c)
	broken := newCloud(1, 10)
	broken.failures = map[string]error{"s3/blob-0": objectstore.ErrCorrupt}
	incomplete, _ := s.backup(broken)

	opts := PruneOptions{Retention: Retention{Last: 1}, DryRun: true}
	assert.Equal(t, []string{first.ID}, s.prune(opts).Removed)
	opts.DryRun = false
	pruned := s.prune(opts)
	assert.Equal(t, []string{first.ID}, pruned.Removed)
	assert.Equal(t, []string{complete.ID, incomplete.ID}, pruned.Kept)
	_, size := s.files(packsFolder)
	assert.Less(t, size, int64(400<<10))
	s.requireRestores(complete.ID, c)
}

func TestPrune_KeepsTheNewestBackupAfterAClockWasAhead(t *testing.T) {
	s, c := newSite(t), newCloud(1, 10)
	s.clock.Store(1e9)
	ahead, _ := s.backup(c)
	s.clock.Store(1e6)
	c.state = []byte("later")
	newest, _ := s.backup(c)
	assert.True(t, newest.Created.Before(ahead.Created))

	s.requireRestores("", c)
	assert.Equal(t, []string{ahead.ID}, s.prune(PruneOptions{Retention: Retention{Last: 1}}).Removed)
}

// failingTarget fails all changes after a number of them, like a process that is killed.
type failingTarget struct {
	Target
	left *atomic.Int64
}

func (f failingTarget) change(name string, apply func() error) error {
	if !strings.HasPrefix(name, locksFolder) && f.left.Add(-1) < 0 {
		return errors.New("killed")
	}
	return apply()
}

func (f failingTarget) Put(ctx context.Context, name string, data []byte) error {
	return f.change(name, func() error { return f.Target.Put(ctx, name, data) })
}

func (f failingTarget) Delete(ctx context.Context, name string) error {
	return f.change(name, func() error { return f.Target.Delete(ctx, name) })
}

func TestPrune_InterruptedAtEachStep(t *testing.T) {
	for steps, done := int64(0), false; !done; steps++ {
		s, c := newSite(t), newCloud(4, 30<<10)
		s.backup(c)
		delete(c.blobs, "s3/blob-0")
		delete(c.blobs, "s3/blob-1")
		s.backup(c)
		failing := failingTarget{Target: s.target, left: new(atomic.Int64)}
		failing.left.Store(steps)
		s.target = failing
		_, err := s.open().Prune(t.Context(), PruneOptions{Retention: Retention{Last: 1}})
		done = err == nil
		s.target = failing.Target
		for _, b := range s.verify().Backups {
			require.Zero(t, b.Damage.Count, "after %d steps", steps)
		}
		s.prune(PruneOptions{Retention: Retention{Last: 1}})
		s.requireRestores("", c)
	}
}

func TestPrune_WaitsForBackups(t *testing.T) {
	s, c := newSite(t), newCloud(5, 30<<10)
	first, _ := s.backup(c)
	ctx := t.Context()
	w, err := s.open().NewBackup(ctx)
	require.NoError(t, err)
	require.NoError(t, w.AddBlobs(ctx, c)) // relies on the first backup's packs
	other := newCloud(5, 100)
	concurrent, _ := s.backup(other)

	pruner := s.open()
	waiting, pruned := make(chan struct{}), make(chan error)
	pruner.Notify = func(string) { close(waiting) }
	go func() {
		_, err := pruner.Prune(ctx, PruneOptions{Remove: []string{first.ID}})
		pruned <- err
	}()
	<-waiting
	b, err := w.Commit(ctx, Backup{Created: time.Now()})
	require.NoError(t, err)
	w.Close(ctx)
	require.NoError(t, <-pruned)
	got := newCloud(0, 0)
	assert.Zero(t, s.restoreInto(got, b.ID).Count)
	assert.Equal(t, c.blobs, got.blobs)
	s.requireRestores(concurrent.ID, other)
}

func TestLock_Expires(t *testing.T) {
	s := newSite(t)
	ctx := t.Context()
	w, err := s.open().NewBackup(ctx)
	require.NoError(t, err)
	defer w.Close(ctx)
	long := time.Now().Add(-lockStale - time.Minute)
	require.NoError(t, os.Chtimes(filepath.Join(s.dir, Folder, w.lock.name), long, long))
	w.lock.refreshed = long
	s.prune(PruneOptions{})
	_, err = w.Commit(ctx, Backup{Created: time.Now()})
	require.ErrorIs(t, err, errLockLost)
	assert.Empty(t, s.verify().Backups)
}

func TestRetention_Keeps(t *testing.T) {
	var backups []Backup
	end := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC) // a Wednesday
	for at := end.AddDate(0, -3, 0); !at.After(end); at = at.Add(12 * time.Hour) {
		backups = append(backups, Backup{ID: at.Format("01-02 15"), Created: at})
	}
	var kept []string
	for id, keep := range (Retention{Last: 2, Daily: 2, Weekly: 2, Monthly: 3}).keeps(backups) {
		if keep {
			kept = append(kept, id)
		}
	}
	assert.ElementsMatch(t, []string{"03-04 12", "03-04 00", "03-03 12", "03-01 12", "02-28 12", "01-31 12"}, kept)
}

func TestRetention_ClockWasBehind(t *testing.T) {
	var backups []Backup
	for i, month := range []time.Month{10, 11, 12, 1, 12} {
		backups = append(backups, Backup{ID: fmt.Sprint(i), Created: time.Date(2026, month, i+1, 0, 0, 0, 0, time.UTC)})
	}
	monthly := Retention{Monthly: 3}
	assert.Equal(t, map[string]bool{"0": true, "1": true, "2": true, "3": true}, monthly.keeps(backups[:4]))
	assert.Equal(t, map[string]bool{"0": true, "1": true, "2": false, "3": false, "4": true}, monthly.keeps(backups))
}

func TestRetention_ClockWasAhead(t *testing.T) {
	var backups []Backup
	for i, year := range []int{2036, 2036, 2026, 2026, 2026} {
		backups = append(backups, Backup{ID: fmt.Sprint(i), Created: time.Date(year, 5, i+1, 0, 0, 0, 0, time.UTC)})
	}
	want := map[string]bool{"0": true, "1": true, "2": false, "3": true, "4": true}
	assert.Equal(t, want, Retention{Daily: 2}.keeps(backups))
}

// generatedCloud has many small blobs and a large one, which take no memory.
type generatedCloud struct{ small, large int }

func (g generatedCloud) List(_ context.Context, visit func(objectstore.Info) error) error {
	for i := range g.small {
		if err := visit(objectstore.Info{Key: fmt.Sprint("s3/", i), Size: 1 << 10}); err != nil {
			return err
		}
	}
	return visit(objectstore.Info{Key: "s3/large", Size: int64(g.large)})
}

func (g generatedCloud) Open(_ context.Context, name string) (io.ReadCloser, error) {
	size := 1 << 10
	if name == "s3/large" {
		size = g.large
	}
	var seed [32]byte
	copy(seed[:], name)
	return io.NopCloser(io.LimitReader(rand.NewChaCha8(seed), int64(size))), nil
}

// BenchmarkBackup reports the peak memory of a backup of 100,000 blobs of 1 KiB and one of 1 GiB.
func BenchmarkBackup(b *testing.B) {
	sealer, err := seal.New(randomBytes(seal.KeySize), "test.key")
	require.NoError(b, err)
	ctx := b.Context()
	for b.Loop() {
		repo, err := Init(ctx, InDirectory(b.TempDir()), sealer)
		require.NoError(b, err)
		w, err := repo.NewBackup(ctx)
		require.NoError(b, err)
		require.NoError(b, w.AddBlobs(ctx, generatedCloud{small: 100_000, large: 1 << 30}))
		_, err = w.Commit(ctx, Backup{Created: time.Now()})
		require.NoError(b, err)
		w.Close(ctx)
	}
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	b.ReportMetric(float64(usage.Maxrss>>10), "peak-MiB")
}
