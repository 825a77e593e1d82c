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
	for _, entry := range entries {
		dir := filepath.Join(streams, entry.Name())
		checksum := missingChecksum(dir)
		if checksum == nil {
			continue
		}
		if err := privatefile.Write(filepath.Join(dir, server.JetStreamMetaFileSum), checksum); err != nil {
			return fmt.Errorf("complete the configuration of the stream %s: %w", entry.Name(), err)
		}
		n.opts.Log.Info("completed an interrupted write of a stream's configuration", "stream", entry.Name())
	}
	return nil
}

// missingChecksum returns the checksum of a valid configuration that was written after its checksum file, or nil. A
// flipped bit changes no modification time, so it is still detected.
func missingChecksum(dir string) []byte {
	metaFile, sumFile := filepath.Join(dir, server.JetStreamMetaFile), filepath.Join(dir, server.JetStreamMetaFileSum)
	metaInfo, err := os.Stat(metaFile)
	if err != nil {
		return nil
	}
	sumInfo, err := os.Stat(sumFile)
	interrupted := errors.Is(err, fs.ErrNotExist) || err == nil && metaInfo.ModTime().After(sumInfo.ModTime())
	if !interrupted {
		return nil
	}
	var config server.FileStreamInfo
	meta, err := os.ReadFile(metaFile)
	if err != nil || json.Unmarshal(meta, &config) != nil || config.Name != filepath.Base(dir) {
		return nil
	}
	checksum := metaChecksum(config.Name, meta)
	if stored, err := os.ReadFile(sumFile); err == nil && bytes.Equal(stored, checksum) {
		return nil
	}
	return checksum
}
