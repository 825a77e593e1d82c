package repository

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

// indexFileChunks is the number of chunks after which an index file is complete.
const indexFileChunks = 100_000

// index says where each chunk is. Every operation loads its own, under a lock.
type index struct {
	repo   *Repository
	packs  map[string]*pack
	chunks map[chunkID]location // without the copies that are known to be damaged
	// files has the number of packs that each index file describes, or -1 if it is unreadable.
	files map[string]int
	// unreadable has the sizes of the packs whose content is unknown.
	unreadable map[string]int64

	damage      damageMarks
	damageFiles map[string]damageMarks
	// keyErr is set if files were skipped because the key file lacks their key.
	keyErr error
}

// damageMarks has the sorted offsets of damaged chunks, by pack.
type damageMarks map[string][]uint32

func (m damageMarks) has(at location) bool {
	_, found := slices.BinarySearch(m[at.pack.name], at.offset)
	return found
}

func (x *index) has(id chunkID) bool {
	_, found := x.chunks[id]
	return found
}

func (x *index) hasAll(ids []chunkID) bool {
	return !slices.ContainsFunc(ids, func(id chunkID) bool { return !x.has(id) })
}

// loadIndex describes the packs that exist now. An index file is only a cache: what it says of other packs is ignored.
func (r *Repository) loadIndex(ctx context.Context) (*index, error) {
	x := &index{
		repo: r, packs: map[string]*pack{}, files: map[string]int{}, unreadable: map[string]int64{},
		damage: damageMarks{}, damageFiles: map[string]damageMarks{},
	}
	listed, err := r.list(ctx, packsFolder)
	if err != nil {
		return nil, err
	}
	for _, info := range listed {
		x.unreadable[info.Key] = info.Size
	}
	for _, step := range []func(context.Context) error{x.readIndexFiles, x.readTrailers, x.readDamage} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	x.locateChunks()
	return x, nil
}

// loadCompleteIndex is loadIndex for operations that must understand every file.
func (r *Repository) loadCompleteIndex(ctx context.Context) (*index, error) {
	x, err := r.loadIndex(ctx)
	if err != nil {
		return nil, err
	}
	return x, x.keyErr
}

// readEach calls read for several names at a time, and then use, one at a time, with each result.
func readEach[T any](
	ctx context.Context, names []string,
	read func(context.Context, string) (T, error), use func(name string, value T, err error) error,
) error {
	var mu sync.Mutex
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(parallelTransfers)
	for _, name := range names {
		readers.Go(func() error {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			value, err := read(ctx, name)
			mu.Lock()
			defer mu.Unlock()
			return use(name, value, err)
		})
	}
	return readers.Wait()
}

// readFolder calls use with the decrypted content of each file in a folder, or the error of reading it.
func (r *Repository) readFolder(ctx context.Context, folder string, use func(string, []byte, error) error) error {
	listed, err := r.list(ctx, folder)
	if err != nil {
		return err
	}
	var names []string
	for _, info := range listed {
		names = append(names, info.Key)
	}
	return readEach(ctx, names, r.getSealed, use)
}

// tolerate returns nil for the errors of a file that can be skipped.
func (x *index) tolerate(err error) error {
	if errors.Is(err, ErrKey) {
		x.keyErr = err
		return nil
	}
	if errors.Is(err, ErrDamaged) {
		return nil
	}
	return err
}

func (x *index) addPack(p *pack, indexFile string) {
	size, exists := x.unreadable[p.name]
	if !exists {
		return
	}
	delete(x.unreadable, p.name)
	p.size = size
	p.indexFile = indexFile
	x.packs[p.name] = p
}

func (x *index) readIndexFiles(ctx context.Context) error {
	return x.repo.readFolder(ctx, indexFolder, func(name string, data []byte, err error) error {
		var packs []*pack
		if err == nil {
			packs, err = decodePacks(data)
		}
		if err != nil {
			x.files[name] = -1
			return x.tolerate(err)
		}
		x.files[name] = len(packs)
		for _, p := range packs {
			x.addPack(p, name)
		}
		return nil
	})
}

// readTrailers adds the packs that no index file covers, such as those of an interrupted backup.
func (x *index) readTrailers(ctx context.Context) error {
	sizes := maps.Clone(x.unreadable)
	read := func(ctx context.Context, name string) (*pack, error) {
		return x.repo.readTrailer(ctx, name, sizes[name])
	}
	return readEach(ctx, slices.Collect(maps.Keys(sizes)), read, func(_ string, p *pack, err error) error {
		if err == nil {
			x.addPack(p, "")
		}
		return x.tolerate(err)
	})
}

func (x *index) readDamage(ctx context.Context) error {
	return x.repo.readFolder(ctx, damageFolder, func(name string, data []byte, err error) error {
		var marks damageMarks
		if err == nil {
			err = json.Unmarshal(data, &marks)
		}
		x.damageFiles[name] = marks
		for pack, offsets := range marks {
			x.damage[pack] = slices.Sorted(slices.Values(append(x.damage[pack], offsets...)))
		}
		return x.tolerate(err)
	})
}

// locateChunks chooses one copy of each chunk among those that are not marked as damaged or cut off.
func (x *index) locateChunks() {
	x.chunks = map[chunkID]location{}
	for _, name := range slices.Sorted(maps.Keys(x.packs)) {
		for id, at := range x.packs[name].chunks() {
			if int64(at.end()) <= at.pack.size && !x.damage.has(at) && !x.has(id) {
				x.chunks[id] = at
			}
		}
	}
}

// save writes index files for the packs that have none.
func (x *index) save(ctx context.Context) error {
	var data []byte
	chunks := 0
	for _, p := range x.packs {
		if p.indexFile != "" {
			continue
		}
		data = p.appendTo(data)
		chunks += len(p.entries)
		if chunks >= indexFileChunks {
			if err := x.repo.putSealed(ctx, indexFolder+randomName(), data); err != nil {
				return err
			}
			data, chunks = nil, 0
		}
	}
	if len(data) == 0 {
		return nil
	}
	return x.repo.putSealed(ctx, indexFolder+randomName(), data)
}
