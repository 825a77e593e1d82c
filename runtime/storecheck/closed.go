package storecheck

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// closedStream is how the server left a stream at a clean stop.
type closedStream struct {
	// Index identifies the server's index file. If that differs, the stream was replaced or used since.
	Index string `json:"index"`
	// Sizes has the size of each block, by number.
	Sizes map[int]int64 `json:"sizes"`
}

func (s Store) closedFile() string { return filepath.Join(s.Dir, "closed.json") }

func (s Store) indexFile(stream string) string { return filepath.Join(s.blocksDir(stream), "index.db") }

// indexID returns a hash of a stream's index file, or "" if there is none.
func (s Store) indexID(stream string) string {
	data, err := os.ReadFile(s.indexFile(stream))
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:16])
}

// MarkClosed records the blocks of a server that has stopped cleanly, so that the next Verify also finds files that
// are missing or truncated.
func (s Store) MarkClosed() error {
	streams, err := s.streams()
	if err != nil || len(streams) == 0 {
		return err
	}
	closed := map[string]closedStream{}
	for _, stream := range streams {
		c := closedStream{Index: s.indexID(stream), Sizes: map[int]int64{}}
		indexes, err := s.blocks(stream)
		if err != nil {
			return err
		}
		if c.Index == "" {
			continue
		}
		// The server leaves replicated streams unsynced, and the record must not outlast them in a power cut.
		for _, index := range indexes {
			info, err := os.Stat(s.blockFile(stream, index))
			if err != nil {
				return err
			}
			if err := syncPath(s.blockFile(stream, index)); err != nil {
				return err
			}
			c.Sizes[index] = info.Size()
		}
		if err := syncPath(s.blocksDir(stream)); err != nil {
			return err
		}
		closed[stream] = c
	}
	text, err := json.Marshal(closed)
	if err != nil {
		return err
	}
	return privatefile.Write(s.closedFile(), text)
}

// StoppedCleanly reports whether MarkClosed has been called since the last MarkOpen.
func (s Store) StoppedCleanly() bool {
	_, err := os.Stat(s.closedFile())
	return err == nil
}

// MarkOpen removes what MarkClosed has recorded. It must be called before the server starts.
func (s Store) MarkOpen() error {
	if s.Clustered {
		s.markStarted()
	}
	err := os.Remove(s.closedFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return syncPath(s.Dir)
}

// closedSizes returns the sizes of a stream's blocks at a clean stop, or nil if the server did not stop cleanly.
func (s Store) closedSizes(stream string) map[int]int64 {
	var closed map[string]closedStream
	text, err := os.ReadFile(s.closedFile())
	if err != nil || json.Unmarshal(text, &closed) != nil {
		return nil
	}
	if c, ok := closed[stream]; ok && c.Index == s.indexID(stream) {
		return c.Sizes
	}
	return nil
}
