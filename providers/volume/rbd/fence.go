package rbd

import (
	"context"
	"errors"
	"slices"
)

// lock is an entry of "rbd lock ls".
type lock struct{ ID, Locker, Address string }

// Fence makes sure that a client that may still run never writes again, and frees the image for the next one.
//
// It need not wait for the OSDs. A client that connects afterwards sends the OSD map's new epoch with each request,
// and an OSD catches up before it responds. So no write of the old client follows a read or write of the new one.
func (p *Pool) Fence(ctx context.Context, image, client string) error {
	if err := p.blocklist(ctx, client, fenceSeconds); err != nil {
		return err
	}
	locks, err := p.locksOf(ctx, image, client)
	if err != nil {
		return err
	}
	return p.breakLocks(ctx, image, locks)
}

// Retire frees an image from a client whose process has exited. After a clean exit it changes nothing. One that was
// killed may have writes under way, and is blocklisted for an hour.
func (p *Pool) Retire(ctx context.Context, image, client string) error {
	watchers, err := p.watchers(ctx, image)
	if err != nil {
		return ignoreMissing(err)
	}
	locks, err := p.locksOf(ctx, image, client)
	if err != nil || len(locks) == 0 && !slices.Contains(watchers, client) {
		return err
	}
	if err := p.blocklist(ctx, client, retireSeconds); err != nil {
		return err
	}
	return p.breakLocks(ctx, image, locks)
}

// blocklist adds an entry. Ceph 16 keeps the expiry of one that exists.
func (p *Pool) blocklist(ctx context.Context, client, seconds string) error {
	return p.call(ctx, "ceph", "osd", "blocklist", "add", client, seconds)
}

// locksOf returns only the client's own locks, because the image may have a new writer by now.
func (p *Pool) locksOf(ctx context.Context, image, client string) ([]lock, error) {
	ctx, cancel := withCallTimeout(ctx)
	defer cancel()
	var locks []lock
	err := p.query(ctx, &locks, "lock", "ls", image)
	return slices.DeleteFunc(locks, func(l lock) bool { return l.Address != client }), ignoreMissing(err)
}

// breakLocks spares the next writer from waiting until the watch of the locks' blocklisted owner times out.
func (p *Pool) breakLocks(ctx context.Context, image string, locks []lock) error {
	ctx, cancel := p.whileNotFull(ctx)
	defer cancel()
	for _, l := range locks {
		err := p.call(ctx, "rbd", "lock", "rm", image, l.ID, l.Locker)
		if errors.Is(err, ErrFull) { // librbd breaks the lock later, and the image must remain deletable
			return nil
		}
		if err := ignoreMissing(err); err != nil {
			return err
		}
	}
	return nil
}

// watchers returns the addresses of the clients that have an image open for writing.
func (p *Pool) watchers(ctx context.Context, image string) ([]string, error) {
	ctx, cancel := withCallTimeout(ctx)
	defer cancel()
	var status struct{ Watchers []struct{ Address string } }
	err := p.query(ctx, &status, "status", image)
	var addresses []string
	for _, w := range status.Watchers {
		addresses = append(addresses, w.Address)
	}
	return addresses, err
}
