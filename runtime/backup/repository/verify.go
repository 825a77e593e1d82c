package repository

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Damage lists what a backup has lost.
type Damage struct {
	// State says that the manifest or a stream is lost, so the backup cannot be restored.
	State bool `json:"state"`
	// Count is the number of damaged items, and Items describes the first thousand.
	Count int      `json:"count"`
	Items []string `json:"items"`
}

func (d *Damage) add(format string, args ...any) {
	d.Count++
	if len(d.Items) < maxListed {
		d.Items = append(d.Items, fmt.Sprintf(format, args...))
	}
}

// usage is the result of walking a backup.
type usage struct {
	Damage
	// partial says that some of the backup's chunks are unknown, because what lists them is damaged.
	partial bool
}

// walk calls use with the chunks of a backup, and reports those that the index lacks. It reads only the lists.
func (x *index) walk(ctx context.Context, m *manifest, use func([]chunkID)) (usage, error) {
	u := usage{Damage: Damage{Items: []string{}}}
	if m.Unreadable {
		u.add("the manifest")
		u.State = true
		u.partial = true
		return u, nil
	}
	for _, stream := range m.Streams {
		ids, err := x.treeChunks(ctx, stream.Content)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return u, err
		}
		use(ids)
		if err != nil || !x.hasAll(ids) {
			u.add("stream %s", stream.Name)
			u.State = true
			u.partial = u.partial || err != nil
		}
	}
	ids, err := x.treeChunks(ctx, m.Catalog)
	use(ids)
	if err == nil {
		err = x.eachSegment(ctx, m.Catalog, func(s *segment, entries []blobEntry) error {
			use([]chunkID{s.id})
			if entries == nil {
				u.add(lostSegment, s.count())
				u.partial = true
			}
			for i, e := range entries {
				if !s.includes(i) {
					continue
				}
				use(e.chunks)
				if !x.hasAll(e.chunks) {
					u.add("blob %s", e.name)
				}
			}
			return nil
		})
	}
	if errors.Is(err, ErrDamaged) {
		u.add(lostCatalog, m.Blobs)
		u.partial = true
		return u, nil
	}
	return u, err
}

// Descriptions of damage to the catalog.
const (
	lostSegment = "%d blobs, whose part of the catalog is damaged"
	lostCatalog = "all %d blobs, because the catalog is damaged"
)

// Verified is a backup with the result of its verification.
type Verified struct {
	Backup
	Damage Damage `json:"damage"`
}

// Report is the result of Verify.
type Report struct {
	Backups []Verified `json:"backups"`
	// DamagedFiles also has the files whose damage affects no backup.
	DamagedFiles []string `json:"damaged_files"`
	BytesRead    int64    `json:"bytes_read"`
}

// Verify reads and authenticates everything, and reports what each backup has lost. It marks the damaged chunks, so
// that the next backup stores them again, which also repairs the earlier backups that share them.
func (r *Repository) Verify(ctx context.Context) (Report, error) {
	defer r.lockForReading(ctx)()
	report := Report{Backups: []Verified{}, DamagedFiles: []string{}}
	manifests, err := r.manifests(ctx)
	if err != nil {
		return report, err
	}
	x, err := r.loadCompleteIndex(ctx)
	if err != nil {
		return report, err
	}
	x.damage = damageMarks{}
	packs := slices.Collect(maps.Keys(x.packs))
	err = readEach(ctx, packs, x.checkPack, func(name string, bad []uint32, err error) error {
		if len(bad) > 0 {
			x.damage[name] = bad
		}
		return err
	})
	if err != nil {
		return report, err
	}
	if err := x.saveDamage(ctx); err != nil {
		r.notify("cannot record the result in the repository, so the next backup will not repair damage: %v", err)
	}
	x.locateChunks()
	for _, m := range manifests {
		u, err := x.walk(ctx, m, func([]chunkID) {})
		if err != nil {
			return report, err
		}
		report.Backups = append(report.Backups, Verified{Backup: m.Backup, Damage: u.Damage})
	}
	report.DamagedFiles = x.damagedFiles()
	_, report.BytesRead = r.Transferred()
	return report, nil
}

// checkPack returns the offsets of a pack's damaged chunks. The offset after the last chunk stands for the trailer.
func (x *index) checkPack(ctx context.Context, name string) (bad []uint32, _ error) {
	p := x.packs[name]
	data, err := x.repo.get(ctx, name, 0, p.size)
	if err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, objectstore.ErrRange) {
		return nil, err
	}
	aead := newCipher(p.key)
	var suspects []fetched
	var end uint32
	for id, at := range p.chunks() {
		end = at.end()
		if int(end) <= len(data) {
			if _, err := openChunk(aead, id, at, data[at.offset:end]); err == nil {
				continue
			}
		}
		if int64(end) > p.size {
			at.pack = nil // cut off, so there is nothing to read again
		}
		suspects = append(suspects, fetched{id: id, at: at, err: errChunkMissing})
	}
	if err := x.repo.readWindow(ctx, suspects); err != nil {
		return nil, err
	}
	for _, chunk := range suspects {
		if chunk.err != nil {
			bad = append(bad, chunk.at.offset)
		}
	}
	_, err = x.repo.readTrailer(ctx, name, p.size)
	if errors.Is(err, ErrDamaged) {
		return append(bad, end), nil
	}
	return bad, err
}

// recheckDamage reads the marked chunks that have no other copy, and uses those that are intact after all. A mark may
// come from a faulty disk controller or endpoint, and must not make a good backup unusable.
func (x *index) recheckDamage(ctx context.Context) error {
	var marked []string
	for name := range x.damage {
		if x.packs[name] != nil {
			marked = append(marked, name)
		}
	}
	read := func(ctx context.Context, name string) ([]fetched, error) {
		var chunks []fetched
		for id, at := range x.packs[name].chunks() {
			if int64(at.end()) <= at.pack.size && !x.has(id) {
				chunks = append(chunks, fetched{id: id, at: at, err: errChunkMissing})
			}
		}
		return chunks, x.repo.readWindow(ctx, chunks)
	}
	intact := map[chunkID]location{}
	err := readEach(ctx, marked, read, func(_ string, chunks []fetched, _ error) error {
		for _, chunk := range chunks {
			if chunk.err == nil {
				intact[chunk.id] = chunk.at
			}
		}
		return context.Cause(ctx) // a pack that cannot be read keeps its marks
	})
	maps.Copy(x.chunks, intact)
	return err
}

// saveDamage replaces the marks in the repository with those of the index.
func (x *index) saveDamage(ctx context.Context) error {
	if err := x.repo.putDamage(ctx, x.damage); err != nil {
		return err
	}
	for name := range x.damageFiles {
		if err := x.repo.target.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// putDamage adds marks to those in the repository.
func (r *Repository) putDamage(ctx context.Context, marks damageMarks) error {
	if len(marks) == 0 {
		return nil
	}
	data, err := json.Marshal(marks)
	if err != nil {
		return err
	}
	return r.putSealed(ctx, damageFolder+randomName(), data)
}

func (x *index) damagedFiles() []string {
	names := slices.AppendSeq([]string{}, maps.Keys(x.damage))
	names = slices.AppendSeq(names, maps.Keys(x.unreadable))
	for name, packs := range x.files {
		if packs < 0 {
			names = append(names, name)
		}
	}
	if x.repo.ID == "" {
		names = append(names, markerFile)
	}
	slices.Sort(names)
	return names
}
