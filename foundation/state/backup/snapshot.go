package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// archiveEnd ends the snapshots that begin with kvstore.ArchiveMagic.
	archiveEnd = "\x00\x00\x00\x00\x00"

	// blockSize keeps a compressed block within one NATS message.
	blockSize = 256 << 10

	// catchUpWindow is how many messages are requested at a time.
	catchUpWindow  = 16
	catchUpTimeout = 15 * time.Minute
	requestTimeout = 5 * time.Second
	requestTries   = 5
)

// Snapshot reads the uncompressed content of a stream as it was at one moment.
//
// The server's own snapshot of a bucket is not that: it walks the live store up to the last sequence at its start, and
// so omits every key that is overwritten before the walk reaches it. Snapshot therefore appends the later messages,
// until there is no further one. Restoring them in order gives the bucket as it was at that instant.
type Snapshot struct {
	*kvstore.StreamSnapshot
	*io.PipeReader
	stop func()
}

// TakeSnapshot starts the snapshot of a stream. The caller must close it.
func TakeSnapshot(ctx context.Context, js jetstream.JetStream, stream string) (*Snapshot, error) {
	ctx, cancel := context.WithCancel(ctx)
	metadata, chunks, err := kvstore.SnapshotStream(ctx, js, stream)
	if err != nil {
		cancel()
		return nil, err
	}
	reader, writer := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		content := kvstore.OpenArchive(chunks)
		defer content.Close()
		writer.CloseWithError(copySnapshot(ctx, js, metadata, content, writer))
	}()
	stop := func() {
		cancel()
		<-done
	}
	return &Snapshot{StreamSnapshot: metadata, PipeReader: reader, stop: stop}, nil
}

// Close ends the snapshot.
func (s *Snapshot) Close() error {
	defer s.stop()
	return s.PipeReader.Close()
}

func copySnapshot(
	ctx context.Context, js jetstream.JetStream, metadata *kvstore.StreamSnapshot, content io.Reader, w io.Writer,
) error {
	in := bufio.NewReaderSize(content, blockSize)
	magic, err := in.Peek(len(kvstore.ArchiveMagic))
	if err != nil {
		return fmt.Errorf("read the snapshot of stream %s: %w", metadata.Stream, err)
	}
	if _, isBucket := kvstore.StreamBucket(metadata.Stream); !isBucket || string(magic) != kvstore.ArchiveMagic {
		_, err := in.WriteTo(w)
		return err
	}
	var state jetstream.StreamState
	if err := json.Unmarshal(metadata.State, &state); err != nil {
		return err
	}
	if err := copyUntilEnd(w, in); err != nil {
		return fmt.Errorf("read the snapshot of stream %s: %w", metadata.Stream, err)
	}
	if err := appendLater(ctx, js, metadata.Stream, state.LastSeq, w); err != nil {
		return fmt.Errorf("read the latest changes of stream %s: %w", metadata.Stream, err)
	}
	_, err = io.WriteString(w, archiveEnd)
	return err
}

// copyUntilEnd copies an archive without its final archiveEnd.
func copyUntilEnd(w io.Writer, in *bufio.Reader) error {
	for {
		block, readErr := in.Peek(blockSize)
		if readErr != nil && readErr != io.EOF {
			return readErr
		}
		if readErr == io.EOF && !bytes.HasSuffix(block, []byte(archiveEnd)) {
			return io.ErrUnexpectedEOF
		}
		n, err := w.Write(block[:len(block)-len(archiveEnd)])
		if err != nil || readErr == io.EOF {
			return err
		}
		_, _ = in.Discard(n) // they are buffered
	}
}

// storedMessage is a message as JetStream's API returns it.
type storedMessage struct {
	Subject  string    `json:"subject"`
	Sequence uint64    `json:"seq"`
	Header   []byte    `json:"hdrs"`
	Data     []byte    `json:"data"`
	Time     time.Time `json:"time"`
}

// archiveEntry encodes the message for the server's archive.
func (m *storedMessage) archiveEntry() []byte {
	b := binary.AppendUvarint(nil, uint64(len(m.Subject)))
	b = binary.AppendVarint(b, m.Time.UnixNano())
	b = binary.AppendUvarint(b, m.Sequence)
	b = binary.AppendUvarint(b, uint64(len(m.Header)))
	b = binary.AppendUvarint(b, uint64(len(m.Data)))
	return append(append(append(b, m.Subject...), m.Header...), m.Data...)
}

// appendLater writes the messages after a sequence, until the stream's leader has no further one. The leader never
// responds in the middle of an atomic batch.
func appendLater(ctx context.Context, js jetstream.JetStream, stream string, last uint64, w io.Writer) error {
	ctx, cancel := context.WithTimeoutCause(ctx, catchUpTimeout, errors.New("it changes faster than it can be read"))
	defer cancel()
	for width := 1; ; width = min(2*width, catchUpWindow) {
		first := last + 1
		window := make([]*storedMessage, width)
		var requests errgroup.Group
		for i := range window {
			requests.Go(func() (err error) {
				window[i], err = messageFrom(ctx, js, stream, first+uint64(i))
				return err
			})
		}
		// Only the first request was sent after all earlier messages had been read, so only it can prove the end.
		if err := requests.Wait(); err != nil || window[0] == nil {
			return err
		}
		for last+1-first < uint64(width) && window[last+1-first] != nil {
			message := window[last+1-first]
			if _, err := w.Write(message.archiveEntry()); err != nil {
				return err
			}
			last = message.Sequence
		}
	}
}

// messageFrom returns the first message at or after a sequence, or nil if there is none.
func messageFrom(ctx context.Context, js jetstream.JetStream, stream string, sequence uint64) (*storedMessage, error) {
	bucket, _ := kvstore.StreamBucket(stream)
	request := fmt.Appendf(nil, `{"seq":%d,"next_by_subj":"$KV.%s.>"}`, sequence, bucket)
	for try := 1; ; try++ {
		var response struct {
			Message *storedMessage      `json:"message"`
			Error   *jetstream.APIError `json:"error"`
		}
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		reply, err := js.Conn().RequestWithContext(attempt, "$JS.API.STREAM.MSG.GET."+stream, request)
		if err == nil {
			err = json.Unmarshal(reply.Data, &response)
		}
		if err == nil && response.Error != nil && response.Error.ErrorCode != jetstream.JSErrCodeMessageNotFound {
			err = response.Error
		}
		if err != nil && try < requestTries {
			<-attempt.Done() // the stream may be electing a leader
		}
		cancel()
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err == nil || try == requestTries {
			return response.Message, err
		}
	}
}

// RestoreSnapshot creates a stream from the metadata and the content of a Snapshot.
func RestoreSnapshot(
	ctx context.Context, js jetstream.JetStream, metadata *kvstore.StreamSnapshot, replicas int, content io.Reader,
) error {
	return kvstore.RestoreArchive(ctx, js, metadata, replicas, content)
}

// compress yields the content of a snapshot in the form that the server reads. A chunk is valid until the next one.
func compress(content io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		var chunk bytes.Buffer
		encoder := s2.NewWriter(&chunk, s2.WriterConcurrency(1))
		for {
			n, err := io.CopyN(struct{ io.Writer }{encoder}, content, blockSize)
			if err == nil || err == io.EOF {
				err = encoder.Flush()
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if n == 0 || !yield(chunk.Bytes(), nil) {
				return
			}
			chunk.Reset()
		}
	}
}
