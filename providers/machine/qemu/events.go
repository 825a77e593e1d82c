package qemu

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	// keptEventBytes is how much of the end of events.out stays on disk.
	keptEventBytes  = 64 << 10
	trimEventsEvery = time.Minute
)

// recordEvents opens the session of the second monitor, which reads from a FIFO and writes to a file.
func (m *vm) recordEvents() error {
	in, err := os.OpenFile(m.file("events.in"), os.O_WRONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = in.WriteString(`{"execute": "qmp_capabilities"}`)
	return errors.Join(err, in.Close())
}

// shutdownCause is the reason of QEMU's SHUTDOWN event, "" without one.
func (m *vm) shutdownCause() string {
	events, err := os.Open(m.file("events.out"))
	if err != nil {
		return ""
	}
	defer func() { _ = events.Close() }()
	size, _ := sizeOf(events)
	tail := make([]byte, tailBytes)
	n, _ := events.ReadAt(tail, max(size-tailBytes, 0))
	for line := range bytes.Lines(tail[:n]) {
		var e struct {
			Event string
			Data  struct{ Reason string }
		}
		if json.Unmarshal(line, &e) == nil && e.Event == "SHUTDOWN" {
			return e.Data.Reason
		}
	}
	return ""
}

// limitEvents frees the disk space of old events, which a guest can cause at will, until ctx ends.
func (m *vm) limitEvents(ctx context.Context) {
	for ctx.Err() == nil {
		_ = trimEvents(m.file("events.out")) // the file is missing between boots
		_ = retry.Sleep(ctx, trimEventsEvery)
	}
}

// trimEvents turns all but the end of a file into a hole. Truncating it could lose an event that QEMU is writing.
func trimEvents(path string) error {
	events, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = events.Close() }()
	size, err := sizeOf(events)
	if err != nil || size <= keptEventBytes {
		return err
	}
	return unix.Fallocate(int(events.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, size-keptEventBytes)
}
