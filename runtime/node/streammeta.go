package node

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/minio/highwayhash"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// metaChecksum returns the content of the checksum file for a stream's configuration.
func metaChecksum(stream string, meta []byte) []byte {
	key := sha256.Sum256([]byte(stream))
	digest, _ := highwayhash.New64(key[:]) // fails only for a key of another size
	digest.Write(meta)
	return hex.AppendEncode(nil, digest.Sum(nil))
}

// completeMetaWrites writes the checksums that a killed server did not. The server replaces a stream's configuration
// first and its checksum second, and does not open a stream whose files differ. A server of a cluster does not need
// this, because it gets the stream from the others.
func (n *NATSServer) completeMetaWrites() error {
	if n.opts.Cluster != nil {
		return nil
	}
	streams := filepath.Join(n.store.Dir, "jetstream", server.DEFAULT_GLOBAL_ACCOUNT, "streams")
	entries, _ := os.ReadDir(streams) // a new store has none, and the server reports other errors
	killed := !n.store.StoppedCleanly()
	for _, entry := range entries {
		completed, err := completeMetaWrite(filepath.Join(streams, entry.Name()), killed, writeChecksum)
		if err != nil {
			return fmt.Errorf("complete the configuration of the stream %s: %w", entry.Name(), err)
		}
		if completed {
			n.opts.Log.Warn("completed an interrupted write of a stream's configuration", "stream", entry.Name())
		}
	}
	return nil
}

// completeMetaWrite writes the checksum of a valid configuration that a killed server wrote after its checksum file. A
// flipped bit changes no modification time, so it is still detected.
func completeMetaWrite(dir string, killed bool, write func(string, []byte) error) (completed bool, err error) {
	metaFile, sumFile := filepath.Join(dir, server.JetStreamMetaFile), filepath.Join(dir, server.JetStreamMetaFileSum)
	metaInfo, err := os.Stat(metaFile)
	if err != nil {
		return false, nil // the server reports it
	}
	sumInfo, err := os.Stat(sumFile)
	missing := errors.Is(err, fs.ErrNotExist)
	if !missing && (err != nil || !metaInfo.ModTime().After(sumInfo.ModTime())) {
		return false, nil
	}
	checksum := checksumIfValid(metaFile, filepath.Base(dir))
	stored, _ := os.ReadFile(sumFile) // an unreadable one differs
	if killed && checksum != nil && !bytes.Equal(stored, checksum) {
		err := write(sumFile, checksum)
		if err != nil && !missing {
			// A failed overwrite can still advance the time, and the next start would take the mismatch for damage.
			err = errors.Join(err, os.Chtimes(sumFile, time.Time{}, sumInfo.ModTime()))
		}
		return err == nil, err
	}
	if missing {
		return false, nil
	}
	// The files were copied in this order. If it stayed, a later start would take damage for an interrupted write.
	return false, os.Chtimes(sumFile, time.Time{}, metaInfo.ModTime())
}

// writeChecksum replaces a checksum file. A full disk is a likely reason why the server did not, so there it
// overwrites the old checksum, which has the same length and needs no new block unless the disk copies on write.
func writeChecksum(path string, checksum []byte) error {
	err := privatefile.Write(path, checksum)
	if !privatefile.DiskFull(err) {
		return err
	}
	f, openErr := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
	if openErr != nil {
		return err
	}
	_, err = f.Write(checksum)
	return errors.Join(err, f.Close())
}

// checksumIfValid returns the checksum of a file that has the configuration of the stream, or else nil.
func checksumIfValid(metaFile, stream string) []byte {
	var config server.FileStreamInfo
	meta, err := os.ReadFile(metaFile)
	if err != nil || json.Unmarshal(meta, &config) != nil || config.Name != stream {
		return nil
	}
	return metaChecksum(stream, meta)
}
