package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// OpenCopy opens a copy of the streams that this node has as one of a cluster, for this process only, as OpenAlone does.
// It needs none of the other servers, and of the node's own store it only reads. The copy is made in dir, and is the
// caller's to delete. A damaged stream is an error.
func OpenCopy(ctx context.Context, data *DataDir, dir string, log *slog.Logger) (*NATSServer, error) {
	if err := Store(data, true).CheckComplete(ctx); err != nil {
		return nil, err
	}
	streams := filepath.Join("jetstream", server.DEFAULT_GLOBAL_ACCOUNT, "streams")
	from, to := data.Path("nats", "cluster", streams), filepath.Join(dir, streams)
	found, err := os.ReadDir(from)
	if err != nil {
		return nil, fmt.Errorf("the streams of this node: %w", err)
	}
	for _, stream := range found {
		if strings.HasPrefix(stream.Name(), ".") { // it was being deleted
			continue
		}
		if err := copyStream(ctx, filepath.Join(from, stream.Name()), filepath.Join(to, stream.Name())); err != nil {
			return nil, fmt.Errorf("copy the stream %s: %w", stream.Name(), err)
		}
	}
	return openQuiet(ctx, data, storecheck.Store{Dir: dir}, log)
}

// copyStream copies a stream's messages, without its consumers, and makes it one of a single replica: a server that is
// alone opens no other.
func copyStream(ctx context.Context, from, to string) error {
	text, err := os.ReadFile(filepath.Join(from, server.JetStreamMetaFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it was being made
	}
	if err != nil {
		return err
	}
	var info server.FileStreamInfo
	if err := json.Unmarshal(text, &info); err != nil {
		return err
	}
	info.Replicas = 1
	if text, err = json.Marshal(info); err != nil {
		return err
	}
	sum := metaChecksum(filepath.Base(to), text)
	if err := os.MkdirAll(filepath.Join(to, "msgs"), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(to, server.JetStreamMetaFile), text, 0o600); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(to, server.JetStreamMetaFileSum), sum, 0o600); err != nil {
		return err
	}
	messages, err := os.ReadDir(filepath.Join(from, "msgs"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, m := range messages {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := copyFile(filepath.Join(from, "msgs", m.Name()), filepath.Join(to, "msgs", m.Name())); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
