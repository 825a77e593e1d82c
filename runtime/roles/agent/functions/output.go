package functions

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

const (
	tailBytes = 4 << 10
	// maxLineBytes is where a long line is split. It fits a log event even if every other byte must be replaced.
	maxLineBytes = 64 << 10
	readBytes    = 16 << 10
	// maxDrainBytes is the largest pipe that an unprivileged process can request.
	maxDrainBytes = 1 << 20
	// floodPause slows the reading of a sandbox that writes faster than its log is stored.
	floodPause = 5 * time.Millisecond
)

// sandboxLog merges a sandbox's output with the platform's lines, in order.
type sandboxLog struct {
	version *lambdaapi.Version
	shipper *logShipper

	mu sync.Mutex
	// pipe does not block. It is nil before open and after close.
	pipe    *os.File
	raw     syscall.RawConn
	buffer  []byte
	partial []byte
	tail    []byte
}

// open returns the end of a pipe that the sandbox writes to.
func (l *sandboxLog) open() (*os.File, error) {
	pipe, output, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	raw, err := pipe.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, pipe.Close(), output.Close())
	}
	l.pipe = pipe
	l.raw = raw
	l.buffer = make([]byte, readBytes)
	go l.follow(raw)
	return output, nil
}

// follow reads the pipe until all writers have closed it.
func (l *sandboxLog) follow(raw syscall.RawConn) {
	for ended := false; !ended; {
		err := raw.Read(func(fd uintptr) bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			n, err := l.readOnce(fd)
			ended = n <= 0 && !errors.Is(err, syscall.EAGAIN)
			return n > 0 || ended
		})
		if err != nil {
			return
		}
		if l.shipper.isBehind() {
			time.Sleep(floodPause)
		}
	}
}

func (l *sandboxLog) readOnce(fd uintptr) (int, error) {
	n, err := syscall.Read(int(fd), l.buffer)
	if n <= 0 {
		return n, err
	}
	for piece := range bytes.Lines(l.buffer[:n]) {
		l.partial = append(l.partial, piece...)
		if piece[len(piece)-1] == '\n' || len(l.partial) >= maxLineBytes {
			l.flushPartial()
		}
	}
	return n, nil
}

func (l *sandboxLog) flushPartial() {
	if len(l.partial) > 0 && keepsApplicationLine(l.version.Logging, l.partial) {
		l.add(strings.ToValidUTF8(string(l.partial), "\uFFFD"))
	}
	l.partial = l.partial[:0]
}

// drain takes what the sandbox has written so far.
func (l *sandboxLog) drain() {
	if l.pipe == nil {
		return
	}
	_ = l.raw.Control(func(fd uintptr) {
		for range maxDrainBytes / readBytes {
			if n, _ := l.readOnce(fd); n < readBytes {
				return
			}
		}
	})
	l.flushPartial()
}

func (l *sandboxLog) add(text string) {
	l.shipper.add(text)
	if len(l.tail) > 2*tailBytes {
		l.tail = append(l.tail[:0], l.tail[len(l.tail)-tailBytes:]...)
	}
	l.tail = append(l.tail, text[max(len(text)-tailBytes, 0):]...)
}

// platform adds lines after everything that the sandbox has written so far.
func (l *sandboxLog) platform(lines ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drain()
	for _, line := range lines {
		l.add(line)
	}
}

func (l *sandboxLog) resetTail() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail = l.tail[:0]
}

func (l *sandboxLog) tailCopy() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.tail[max(len(l.tail)-tailBytes, 0):])
}

// close waits briefly for the last lines to be stored.
func (l *sandboxLog) close() {
	l.mu.Lock()
	l.drain()
	pipe := l.pipe
	l.pipe = nil
	l.mu.Unlock()
	_ = pipe.Close()
	l.shipper.flush()
}
