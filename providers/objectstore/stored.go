package objectstore

import (
	"context"
	"fmt"
	"io"
	"strings"
)

// The layout of a framed blob; package framed reads and writes it. These values are part of the stored format.
const (
	// FramedSuffix ends the name under which an engine stores a framed blob. CheckKey rejects it, so no owner can
	// choose such a name, and releases without framing never list or delete one.
	FramedSuffix = "~f"
	// HeaderSize is the length of the header, ChunkSize the content of each chunk but the last, which is shorter, and
	// TagSize the length of the tag after each chunk.
	HeaderSize, ChunkSize, TagSize = 64, 64 << 10, 16
)

// SplitName returns the key of a stored name, and whether the blob is framed.
func SplitName(name string) (key string, framed bool) { return strings.CutSuffix(name, FramedSuffix) }

// CheckName is CheckKey for engines, which also store the names of framed blobs.
func CheckName(name string) error {
	key, _ := SplitName(name)
	return CheckKey(key)
}

// FramedSize returns the stored size of a framed blob with that much content.
func FramedSize(content int64) int64 { return HeaderSize + content + TagSize*(content/ChunkSize+1) }

// ContentSize is the inverse of FramedSize. The result is approximate for a size that no framed blob has.
func ContentSize(stored int64) int64 {
	chunks := stored - HeaderSize
	return max(0, chunks-TagSize*(chunks/(ChunkSize+TagSize)+1))
}

// Content converts an engine's description of a stored name to the key and size that the owner knows.
func (i Info) Content() Info {
	key, framed := SplitName(i.Key)
	if framed {
		i.Key = key
		i.Size = ContentSize(i.Size)
	}
	return i
}

// Add counts a blob as its engine lists it.
func (u *Usage) Add(stored Info) {
	u.Blobs++
	u.Bytes += stored.Content().Size
	if _, framed := SplitName(stored.Key); !framed {
		u.Unverified++
	}
}

// Engine is a Store that also gives access to each copy of a blob. It stores bytes as they are and verifies nothing.
type Engine interface {
	Store
	// Locate returns the nearest copy that is in none of the places to skip. It returns ErrNotFound only when there
	// is certainly no other copy.
	Locate(ctx context.Context, name string, skip []string) (Replica, error)
}

// Replica is one copy of a blob.
type Replica struct {
	Info
	// Place says where the copy is, such as the name of a node.
	Place string
	// Open is Store.Get for this copy alone.
	Open func(ctx context.Context, offset, length int64) (io.ReadCloser, error)
	// Write creates or replaces this copy alone.
	Write func(ctx context.Context, body io.Reader, size int64) error
}

// ReplicaIn returns the copy of a blob in a store that keeps one copy.
func ReplicaIn(store Store, place string, info Info) Replica {
	return Replica{
		Info:  info,
		Place: place,
		Open: func(ctx context.Context, offset, length int64) (io.ReadCloser, error) {
			return store.Get(ctx, info.Key, offset, length)
		},
		Write: func(ctx context.Context, body io.Reader, size int64) error {
			_, err := store.Put(ctx, info.Key, body, size)
			return err
		},
	}
}

// LocateOnly implements Engine.Locate for a store that keeps one copy.
func LocateOnly(ctx context.Context, store Store, place, name string, skip []string) (Replica, error) {
	if len(skip) > 0 {
		return Replica{}, fmt.Errorf("another copy of %s: %w", name, ErrNotFound)
	}
	info, err := store.Stat(ctx, name)
	return ReplicaIn(store, place, info), err
}
