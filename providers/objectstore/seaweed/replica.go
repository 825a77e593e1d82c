package seaweed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Locate implements objectstore.Engine. A blob's chunks are spread over the servers, so its n-th copy is the n-th
// replica of each chunk. Missing replicas are restored by volume; see Server.Refill.
func (s *Store) Locate(ctx context.Context, name string, skip []string) (objectstore.Replica, error) {
	for n := range copies {
		place := fmt.Sprint("SeaweedFS replica ", n+1)
		if slices.Contains(skip, place) {
			continue
		}
		blob, err := s.load(ctx, name)
		if err != nil {
			return objectstore.Replica{}, err
		}
		r := replica{Store: s, blob: blob.Value, n: n}
		return objectstore.Replica{Info: blob.Value.Info, Place: place, Open: r.open, Write: r.write}, nil
	}
	return objectstore.Replica{}, fmt.Errorf("another copy of %s: %w", name, objectstore.ErrNotFound)
}

// AllAnswer reports whether every volume server answers, so that Locate reaches all copies.
func (c *Cluster) AllAnswer(ctx context.Context) bool {
	_, err := c.volumes(ctx)
	return err == nil
}

// replica is the n-th copy of a blob.
type replica struct {
	*Store
	blob *manifest
	n    int
}

// server returns the server of this copy of a chunk. While a volume has one server, both copies are on that one.
func (r replica) server(ctx context.Context, id string, refresh bool) (Member, error) {
	volume := volumeOf(id)
	servers := r.cluster.known(volume).replicas
	var down error
	if refresh || len(servers) <= r.n {
		var volumes map[uint32][]Member
		volumes, down = r.cluster.volumes(ctx)
		servers = volumes[volume]
	}
	switch {
	case len(servers) > 0:
		return servers[(int(volume)+r.n)%len(servers)], nil
	case down != nil:
		return Member{}, down
	}
	return Member{}, unavailable(fmt.Errorf("no SeaweedFS server has the chunk %s", id))
}

func (r replica) open(ctx context.Context, offset, length int64) (io.ReadCloser, error) {
	return r.blob.open(ctx, r.readChunk, offset, length)
}

func (r replica) readChunk(ctx context.Context, id string, offset, length int64) (io.ReadCloser, error) {
	m, err := r.server(ctx, id, false)
	if err != nil {
		return nil, err
	}
	body, err := r.cluster.readFrom(ctx, m, id, offset, length)
	if err == nil {
		return body, nil
	}
	now, failed := r.server(ctx, id, true)
	if failed != nil {
		return nil, errors.Join(err, failed)
	}
	if now != m { // the server has gone
		return r.cluster.readFrom(ctx, now, id, offset, length)
	}
	if errors.Is(err, errNoChunk) || errors.Is(err, errServer) {
		if _, deleted := r.Stat(ctx, r.blob.Key); deleted != nil {
			return nil, deleted
		}
		return nil, fmt.Errorf("%w: %s cannot read the chunk %s", objectstore.ErrCorrupt, m.volumeServer(), id)
	}
	return nil, err
}

// write rewrites the chunks of this copy that differ from body. Each chunk is replaced atomically.
func (r replica) write(ctx context.Context, body io.Reader, _ int64) error {
	checked := objectstore.NewBody(ctx, body, r.blob.Size)
	for _, id := range r.blob.Chunks {
		want, _, err := checked.Next(chunkSize)
		if err != nil {
			return err
		}
		m, err := r.server(ctx, id, false)
		if err != nil {
			return err
		}
		if r.has(ctx, m, id, want) {
			continue
		}
		if _, err := r.Stat(ctx, r.blob.Key); err != nil { // nothing would ever remove a chunk of a deleted blob
			return err
		}
		if err := r.cluster.write(ctx, id, []Member{m}, want); err != nil {
			return err
		}
	}
	return nil
}

func (r replica) has(ctx context.Context, m Member, id string, want []byte) bool {
	body, err := r.cluster.readFrom(ctx, m, id, 0, int64(len(want)))
	if err != nil {
		return false
	}
	defer body.Close()
	got, err := io.ReadAll(body)
	return err == nil && bytes.Equal(got, want)
}
