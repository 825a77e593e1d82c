package repository

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// blobChunkSize lets four chunks fill a pack.
	blobChunkSize = 2<<20 - 1<<10
	blobWorkers   = 8

	// A pass over the blobs stops after maxReadFailures, and is repeated up to maxFailedPasses times.
	maxReadFailures = 100
	maxFailedPasses = 5
	retryPause      = 3 * time.Second
)

// Source has the blobs of a cloud, under their stored names and with their stored bytes.
type Source interface {
	// List visits every blob at least once.
	List(ctx context.Context, visit func(objectstore.Info) error) error
	// Open reads a blob. The errors ErrNotFound and ErrCorrupt of package objectstore are final.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
}

// Writer creates one backup. Add the state, then the blobs, and call Commit. Always call Close.
type Writer struct {
	repo     *Repository
	lock     *lock
	index    *index
	packer   *packer
	manifest manifest
	buffers  sync.Pool

	// previousID is the newest backup when this one began. It is empty for the first.
	previousID string
	// reusable has the blobs of the previous backup whose chunks are all intact.
	reusable map[fingerprint]entryRef
	// suspect has the copies of chunks that could not be read, and that this backup therefore stores again.
	suspect map[chunkID]location

	mu       sync.Mutex // guards the fields below, and the counters of the manifest
	seen     objectstore.KeySet
	vanished objectstore.KeySet // listed, but not found when read
	segments []*segment
	pending  []byte // the entries of the next segment
	entries  int
}

type entryRef struct {
	segment *segment
	entry   int
}

// NewBackup starts a backup. ctx covers all of it.
func (r *Repository) NewBackup(ctx context.Context) (*Writer, error) {
	l, err := r.lock(ctx, shared)
	if err != nil {
		return nil, err
	}
	w := &Writer{
		repo: r, lock: l, reusable: map[fingerprint]entryRef{}, suspect: map[chunkID]location{},
		seen: objectstore.KeySet{}, vanished: objectstore.KeySet{},
	}
	w.manifest.Missing = []string{}
	w.buffers.New = func() any { return new([blobChunkSize]byte) }
	if err := w.loadPrevious(ctx); err != nil {
		l.release(ctx)
		return nil, err
	}
	w.packer = newPacker(ctx, w.index)
	return w, nil
}

// loadPrevious loads the index and the catalog of the newest backup. What is damaged in them is stored again.
func (w *Writer) loadPrevious(ctx context.Context) error {
	ids, err := w.repo.backupIDs(ctx)
	if err != nil {
		return err
	}
	if w.index, err = w.repo.loadCompleteIndex(ctx); err != nil || len(ids) == 0 {
		return err
	}
	w.previousID = ids[len(ids)-1]
	previous, err := w.repo.readManifest(ctx, w.previousID)
	if errors.Is(err, ErrDamaged) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := w.index.eachSegment(ctx, previous.Catalog, w.reuseSegment); !errors.Is(err, ErrDamaged) {
		return err
	}
	// The new catalog may have the same chunks, and must not rely on the copies that could not be read.
	chunks, _ := w.index.treeChunks(ctx, previous.Catalog)
	for _, id := range chunks {
		w.distrust(id)
	}
	return nil
}

// distrust makes the backup store a chunk again if it needs it.
func (w *Writer) distrust(id chunkID) {
	if at, found := w.index.chunks[id]; found {
		w.suspect[id] = at
		delete(w.index.chunks, id)
	}
}

// markReplaced marks the suspect copies that now have a replacement as damaged, so that a restore does not choose them.
func (w *Writer) markReplaced(ctx context.Context) error {
	marks := damageMarks{}
	for id, at := range w.suspect {
		if w.index.has(id) {
			marks[at.pack.name] = append(marks[at.pack.name], at.offset)
		}
	}
	return w.repo.putDamage(ctx, marks)
}

func (w *Writer) reuseSegment(old *segment, entries []blobEntry) error {
	if entries == nil {
		w.distrust(old.id)
		return nil
	}
	// The blobs of a mostly deleted segment are read again and get new entries, so the catalog does not grow forever.
	if 2*old.count() < len(entries) {
		return nil
	}
	reused := &segment{id: old.id}
	w.segments = append(w.segments, reused)
	for i, e := range entries {
		if old.includes(i) && w.index.hasAll(e.chunks) {
			w.reusable[e.fingerprint()] = entryRef{segment: reused, entry: i}
		}
	}
	return nil
}

// AddState stores a stream of the state. write produces its content and returns its metadata.
func (w *Writer) AddState(name string, write func(io.Writer) (json.RawMessage, error)) error {
	content := &countingWriter{tree: w.packer.newTree()}
	metadata, err := write(content)
	if err != nil {
		return w.cause(err)
	}
	stored, err := content.tree.finish()
	if err != nil {
		return err
	}
	w.manifest.StateBytes += content.size
	w.manifest.Streams = append(w.manifest.Streams, storedStream{Name: name, Metadata: metadata, Content: stored})
	return nil
}

type countingWriter struct {
	tree *treeWriter
	size int64
}

func (c *countingWriter) Write(data []byte) (int, error) {
	c.size += int64(len(data))
	return c.tree.Write(data)
}

// cause returns the failure of the target, if there is one, in place of an error that may be its consequence.
func (w *Writer) cause(err error) error {
	if failure := w.packer.err(); failure != nil {
		return failure
	}
	return err
}

// AddBlobs stores the blobs of a source that the backup does not have yet. It lists them until two passes have
// succeeded, because one listing can miss a blob that is converted or moved meanwhile.
func (w *Writer) AddBlobs(ctx context.Context, source Source) error {
	for passes, failures := 0, 0; passes < 2; {
		err := w.copyBlobs(ctx, source)
		if err == nil {
			passes++
			continue
		}
		failures++
		if ctx.Err() != nil || w.packer.err() != nil || failures == maxFailedPasses {
			return w.cause(err)
		}
		w.repo.notify("cannot read all blobs yet; retrying: %v", err)
		select {
		case <-ctx.Done():
		case <-time.After(retryPause * time.Duration(failures)):
		}
	}
	return nil
}

func (w *Writer) copyBlobs(ctx context.Context, source Source) error {
	var workers errgroup.Group
	workers.SetLimit(blobWorkers)
	failures := 0
	visit := func(info objectstore.Info) error {
		entry := blobEntry{name: info.Key, size: info.Size, written: info.Written.UnixNano()}
		w.mu.Lock()
		done := w.seen.Count(entry.name) > 0 || w.reuse(entry)
		giveUp := failures >= maxReadFailures
		w.mu.Unlock()
		if giveUp {
			return errors.New("too many blobs could not be read")
		}
		if !done {
			workers.Go(func() error {
				err := w.copyBlob(ctx, source, entry)
				if err != nil {
					w.mu.Lock()
					defer w.mu.Unlock()
					failures++
				}
				return err
			})
		}
		return w.cause(context.Cause(ctx))
	}
	listErr := source.List(ctx, objectstore.Unique(visit))
	if err := workers.Wait(); err != nil {
		return err
	}
	return listErr
}

// reuse includes a blob through its entry in the previous backup, if it has one. The caller holds mu.
func (w *Writer) reuse(e blobEntry) bool {
	ref, found := w.reusable[e.fingerprint()]
	if found {
		ref.segment.include(ref.entry)
		w.count(e)
	}
	return found
}

func (w *Writer) count(e blobEntry) {
	w.seen.Add(e.name)
	w.manifest.Blobs++
	w.manifest.Bytes += e.size
}

func (w *Writer) copyBlob(ctx context.Context, source Source, e blobEntry) error {
	err := w.readBlob(ctx, source, &e)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case errors.Is(err, objectstore.ErrNotFound) && w.vanished.Add(e.name):
		// It was deleted before the backup began, or has a new name. If the next pass lists it again, it is lost.
		return nil
	case objectstore.IsLoss(err):
		w.seen.Add(e.name)
		w.AddMissing(fmt.Sprintf("blob %s: the cloud has no intact copy", e.name))
		return nil
	case err != nil:
		return fmt.Errorf("read blob %s: %w", e.name, err)
	}
	w.count(e)
	w.pending = e.appendTo(w.pending)
	w.entries++
	if w.entries == segmentBlobs || len(w.pending) >= segmentBytes {
		return w.finishSegment()
	}
	return nil
}

// readBlob stores the content of a blob, and sets the size and the chunks of its entry.
func (w *Writer) readBlob(ctx context.Context, source Source, e *blobEntry) error {
	body, err := source.Open(ctx, e.name)
	if err != nil {
		return err
	}
	defer body.Close()
	buffer := w.buffers.Get().(*[blobChunkSize]byte)
	defer w.buffers.Put(buffer)
	content := objectstore.NewBody(ctx, body, objectstore.UnknownSize)
	for {
		n, last, err := content.Fill(buffer[:])
		if err != nil {
			return err
		}
		if n > 0 {
			id, err := w.packer.add(buffer[:n], false) // ciphertext does not compress
			if err != nil {
				return fmt.Errorf("store a chunk: %s", err.Error()) // not to be taken for an error of the source
			}
			e.chunks = append(e.chunks, id)
		}
		if last {
			e.size = content.Len()
			return nil
		}
	}
}

func (w *Writer) finishSegment() error {
	if w.entries == 0 {
		return nil
	}
	id, err := w.packer.add(w.pending, true)
	s := &segment{id: id}
	for i := range w.entries {
		s.include(i)
	}
	w.segments = append(w.segments, s)
	w.pending = w.pending[:0]
	w.entries = 0
	return err
}

// AddMissing records something that the backup lacks. It must not be called while AddBlobs runs.
func (w *Writer) AddMissing(description string) {
	switch missing := w.manifest.Missing; {
	case len(missing) > maxListed, slices.Contains(missing, description):
	case len(missing) == maxListed:
		w.manifest.Missing = append(missing, "more, which is not listed")
	default:
		w.manifest.Missing = append(missing, description)
	}
}

// Progress returns the number and size of the blobs that the backup has so far. It is safe for concurrent use.
func (w *Writer) Progress() (blobs, bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.manifest.Blobs, w.manifest.Bytes
}

// SetArchives sets the text that Reader.Archives returns.
func (w *Writer) SetArchives(archives json.RawMessage) { w.manifest.Archives = archives }

// Commit stores what is left and then the manifest. It takes the times, DatabasesBehind, Version, Generation and
// what describes the keys from about.
func (w *Writer) Commit(ctx context.Context, about Backup) (Backup, error) {
	m := &w.manifest
	m.ID = newBackupID(about.Created, w.previousID)
	m.Created = about.Created
	m.VolumesAsOf = about.VolumesAsOf
	m.DatabasesAsOf = about.DatabasesAsOf
	m.DatabasesBehind = about.DatabasesBehind[:min(len(about.DatabasesBehind), maxListed)]
	m.Version = about.Version
	m.SealingKey = about.SealingKey
	m.KeySerial = about.KeySerial
	m.Authorities = about.Authorities
	m.Generation = about.Generation
	err := w.finishSegment()
	if err == nil {
		m.Catalog, err = w.packer.addTree(encodeCatalog(w.segments))
	}
	if err == nil {
		err = w.packer.flush()
	}
	if err == nil {
		err = w.index.save(ctx)
	}
	if err == nil {
		err = w.markReplaced(ctx)
	}
	if err == nil {
		err = w.checkPacks(ctx)
	}
	if err == nil {
		err = w.writeManifest(ctx)
	}
	return m.Backup, err
}

// checkPacks fails if a pack has been deleted since the backup began. The lock alone does not rule that out: it depends
// on the target's timestamps, and means nothing to an operator or to a bucket's lifecycle rule.
func (w *Writer) checkPacks(ctx context.Context) error {
	listed, err := w.repo.list(ctx, packsFolder)
	if err != nil {
		return err
	}
	exists := make(map[string]bool, len(listed))
	for _, info := range listed {
		exists[info.Key] = true
	}
	for name := range w.index.packs {
		if !exists[name] {
			return fmt.Errorf("%s was deleted from %s during the backup: run the backup again", name, w.repo)
		}
	}
	return nil
}

func (w *Writer) writeManifest(ctx context.Context) error {
	data, err := json.Marshal(w.manifest)
	if err != nil {
		return err
	}
	if err := w.lock.check(); err != nil {
		return err
	}
	name := backupsFolder + w.manifest.ID
	if err := w.repo.putSealed(ctx, name, data); err != nil {
		return err
	}
	if err := w.lock.check(); err != nil { // a prune may have deleted the backup's packs
		return errors.Join(err, w.repo.target.Delete(ctx, name))
	}
	return nil
}

// Close releases the lock. The packs of a backup that was not committed stay, and the next backup uses them.
func (w *Writer) Close(ctx context.Context) {
	w.packer.close()
	w.lock.release(ctx)
}
