package repository

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// A pack is rewritten once more than one in wasteDivisor of its bytes is unused.
	wasteDivisor = 4
	// repackBytes is how much is rewritten before the old packs are deleted, so a prune needs little free space.
	repackBytes = 4 * packSize
	// maxIndexFiles is the number of small index files above which they are merged.
	maxIndexFiles = 16
)

// PruneOptions say which backups Prune removes.
type PruneOptions struct {
	Retention Retention
	// Remove has the IDs of backups to remove whatever the retention says.
	Remove []string
	// DryRun only reports which backups would be removed.
	DryRun bool
}

// Pruned is the result of Prune.
type Pruned struct {
	Kept       []string `json:"kept"`
	Removed    []string `json:"removed"`
	BytesFreed int64    `json:"bytes_freed"`
}

// pruner is one run of Prune.
type pruner struct {
	*index
	lock *lock
	live map[chunkID]bool
	// incomplete says that a kept backup lacks chunks, and partial names one whose chunks are not all known.
	incomplete bool
	partial    string
	// haveSound says that a kept backup is complete and intact.
	haveSound bool
	deleted   int64
}

// Prune removes backups, and then the data that no remaining backup needs, such as what interrupted backups have left.
// The retention never removes the newest backup that lacks nothing. Prune waits for all other operations, and can be
// interrupted at any point.
func (r *Repository) Prune(ctx context.Context, opts PruneOptions) (Pruned, error) {
	result := Pruned{Kept: []string{}, Removed: []string{}}
	kind := exclusive
	if opts.DryRun {
		kind = shared
	}
	l, err := r.lock(ctx, kind)
	if err != nil {
		return result, err
	}
	defer l.release(ctx)
	manifests, err := r.manifests(ctx)
	if err != nil {
		return result, err
	}
	p := &pruner{lock: l, live: map[chunkID]bool{}}
	if p.index, err = r.loadCompleteIndex(ctx); err != nil {
		return result, err
	}
	if err := p.recheckDamage(ctx); err != nil {
		return result, err
	}
	kept, err := p.choose(ctx, manifests, opts)
	if err != nil {
		return result, err
	}
	for _, m := range manifests {
		if kept[m.ID] {
			result.Kept = append(result.Kept, m.ID)
			continue
		}
		if !opts.DryRun {
			if err := p.remove(ctx, backupsFolder+m.ID, 0); err != nil {
				return result, err
			}
		}
		result.Removed = append(result.Removed, m.ID)
	}
	if opts.DryRun {
		return result, nil
	}
	before, _ := r.Transferred()
	err = p.collect(ctx)
	after, _ := r.Transferred()
	result.BytesFreed = max(0, p.deleted-(after-before))
	return result, err
}

// choose returns the IDs of the backups to keep, and marks their chunks as live.
func (p *pruner) choose(ctx context.Context, manifests []*manifest, opts PruneOptions) (map[string]bool, error) {
	candidates := slices.Clone(manifests)
	for _, id := range opts.Remove {
		hasID := func(m *manifest) bool { return m.ID == id }
		if !slices.ContainsFunc(manifests, hasID) {
			return nil, p.repo.errNoBackup(id)
		}
		candidates = slices.DeleteFunc(candidates, hasID)
	}
	var backups []Backup
	for _, m := range candidates {
		backups = append(backups, m.Backup)
	}
	kept := opts.Retention.keeps(backups)
	for _, m := range slices.Backward(candidates) {
		if !kept[m.ID] && !p.haveSound && len(m.Missing) == 0 {
			u, err := p.walk(ctx, m, func([]chunkID) {})
			if err != nil {
				return nil, err
			}
			kept[m.ID] = u.Count == 0
		}
		if !kept[m.ID] {
			continue
		}
		u, err := p.walk(ctx, m, p.markLive)
		if err != nil {
			return nil, err
		}
		p.haveSound = p.haveSound || u.Count == 0 && len(m.Missing) == 0
		p.incomplete = p.incomplete || u.Count > 0
		if u.partial {
			p.partial = m.ID
		}
	}
	if len(opts.Remove) > 0 && !p.haveSound {
		p.repo.notify("warning: without %s, %s has no complete and intact backup: run spinifex backups create",
			strings.Join(opts.Remove, " and "), p.repo)
	}
	return kept, nil
}

func (p *pruner) markLive(ids []chunkID) {
	for _, id := range ids {
		p.live[id] = true
	}
}

func (p *pruner) remove(ctx context.Context, name string, size int64) error {
	if err := errors.Join(p.lock.check(), context.Cause(ctx)); err != nil {
		return err
	}
	// The target retries for minutes, and others may use the file again once the lock has expired.
	ctx, cancel := context.WithDeadlineCause(ctx, p.lock.expiry(), errLockLost)
	defer cancel()
	if err := p.repo.target.Delete(ctx, name); err != nil {
		return fmt.Errorf("delete %s in %s: %w", name, p.repo, err)
	}
	p.deleted += size
	delete(p.packs, name)
	return nil
}

// collect frees unused space. It deletes before it writes, so that it also works on a full target.
func (p *pruner) collect(ctx context.Context) error {
	if p.partial != "" {
		advice := "run spinifex backups verify, and then spinifex backups create"
		if p.haveSound {
			advice = "another backup is intact, so you can remove this one with spinifex backups prune --backup " +
				p.partial
		}
		return fmt.Errorf("no space was freed, because backup %s is too damaged to tell which data it needs: %s",
			p.partial, advice)
	}
	garbage := map[string]int64{}
	if !p.incomplete { // otherwise they may have what is missing
		maps.Copy(garbage, p.unreadable)
	}
	temporary, err := p.repo.list(ctx, tempFolder)
	if err != nil {
		return err
	}
	for _, info := range temporary {
		garbage[info.Key] = info.Size
	}
	var wasteful []*pack
	for name, pack := range p.packs {
		needed, unused, onlyCopy := p.weigh(pack)
		switch {
		case onlyCopy:
		case len(needed) == 0:
			garbage[name] = pack.size
		case unused*wasteDivisor > pack.size, len(p.damage[name]) > 0:
			wasteful = append(wasteful, pack)
		}
	}
	for name, size := range garbage {
		if err := p.remove(ctx, name, size); err != nil {
			return err
		}
	}
	err = p.repack(ctx, wasteful)
	if err == nil {
		err = p.rewriteIndex(ctx)
	}
	if errors.Is(err, ErrFull) {
		p.repo.notify("%s is too full to compact partly unused files: remove more backups or add space", p.repo)
		return nil
	}
	return err
}

// weigh returns the live chunks that are read from a pack, and the size of the others. onlyCopy says that the pack has
// a damaged chunk that is needed and stored nowhere else; the damage may be temporary, or the operator may repair it.
func (p *pruner) weigh(pack *pack) (needed []chunkID, unused int64, onlyCopy bool) {
	for id, at := range pack.chunks() {
		switch {
		case p.live[id] && p.chunks[id] == at:
			needed = append(needed, id)
		case p.live[id] && !p.has(id):
			onlyCopy = true
		default:
			unused += int64(at.length)
		}
	}
	return needed, unused, onlyCopy
}

// repack moves the live chunks of some packs to new ones, and deletes the old packs once those are stored.
func (p *pruner) repack(ctx context.Context, packs []*pack) error {
	packer := newPacker(ctx, p.index)
	defer packer.close()
	var emptied []*pack
	var moved int64
	for i, old := range packs {
		needed, unused, _ := p.weigh(old)
		err := p.move(ctx, packer, needed)
		switch {
		case errors.Is(err, ErrDamaged):
			p.repo.notify("%s is damaged: run spinifex backups verify", old.name)
		case err != nil:
			return err
		default:
			emptied = append(emptied, old)
			moved += old.size - unused
		}
		if moved < repackBytes && i < len(packs)-1 {
			continue
		}
		if err := packer.flush(); err != nil {
			return err
		}
		for _, pack := range emptied {
			if err := p.remove(ctx, pack.name, pack.size); err != nil {
				return err
			}
		}
		emptied, moved = nil, 0
	}
	return nil
}

// move stores chunks again.
func (p *pruner) move(ctx context.Context, to *packer, ids []chunkID) error {
	chunks := p.fetch(ctx, ids)
	defer chunks.close()
	for _, id := range ids {
		content, err := chunks.next()
		if err != nil {
			return err
		}
		wasCompressed := int(p.chunks[id].length) <= len(content)+tagSize
		if err := to.store(id, content, wasCompressed); err != nil {
			return err
		}
	}
	return nil
}

// rewriteIndex replaces the index files that are outdated or small, and deletes the marks of deleted packs.
func (p *pruner) rewriteIndex(ctx context.Context) error {
	packs, chunks := map[string]int{}, map[string]int{}
	for _, pack := range p.packs {
		packs[pack.indexFile]++
		chunks[pack.indexFile] += len(pack.entries)
	}
	obsolete := map[string]bool{}
	for name, described := range p.files {
		obsolete[name] = described != packs[name] || len(p.files) > maxIndexFiles && chunks[name] < indexFileChunks/4
	}
	for _, pack := range p.packs {
		if obsolete[pack.indexFile] {
			pack.indexFile = ""
		}
	}
	if err := p.save(ctx); err != nil {
		return err
	}
	for name, marks := range p.damageFiles {
		exists := func(pack string) bool { return p.packs[pack] != nil }
		obsolete[name] = !slices.ContainsFunc(slices.Collect(maps.Keys(marks)), exists)
	}
	for name, isObsolete := range obsolete {
		if !isObsolete {
			continue
		}
		if err := p.remove(ctx, name, 0); err != nil {
			return err
		}
	}
	return nil
}
