package audit

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

const (
	// SpoolDir, in the data directory, holds the events that are not in the audit log yet, each as JSON in a file that
	// ends in ".json". A file is ignored while another process has locked it.
	SpoolDir = "events"
	// maxSpoolBytes bounds the disk space of the spool, which is up to 16,000 events.
	maxSpoolBytes = 64 << 20
	// maxEventBytes is a little less than the largest message of a NATS server with default settings.
	maxEventBytes = 1000 << 10
	blockSize     = 4 << 10
)

var (
	errSpoolFull = errors.New("the spool of audit events is full")
	errNoSpool   = errors.New("the audit log has not accepted the event")
	// errSkip means that a file belongs to a running command, or has just been removed.
	errSkip = errors.New("the event is not waiting")
)

// waitingEvent is an event that is not in the log yet.
type waitingEvent struct {
	auditlog.Event
	// path is empty for an event in memory.
	path string
	// size is the disk space of the file, or the encoded size of an event in memory.
	size int64
}

func diskSpace(text []byte) int64 { return int64(len(text)+blockSize-1) / blockSize * blockSize }

// writeSpoolFile saves an encoded event durably.
func writeSpoolFile(dir, id string, text []byte) error {
	hash := sha256.Sum256([]byte(id))
	return privatefile.Write(filepath.Join(dir, fmt.Sprintf("%x.json", hash[:16])), text)
}

// readSpool returns the waiting events, and an error for each file that it cannot read.
func readSpool(dir string) (events []waitingEvent, faults []error) {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, []error{err}
	}
	for _, file := range files {
		if !strings.HasSuffix(file.Name(), ".json") {
			continue
		}
		path := filepath.Join(dir, file.Name())
		event, err := readSpoolFile(path)
		if err == nil {
			events = append(events, event)
		} else if !errors.Is(err, errSkip) {
			faults = append(faults, fmt.Errorf("%s: %w; inspect the file and delete it", path, err))
		}
	}
	return events, faults
}

func readSpoolFile(path string) (waitingEvent, error) {
	event := waitingEvent{path: path}
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return event, errSkip
	}
	if err != nil {
		return event, err
	}
	defer file.Close()
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return event, errSkip
	}
	if err != nil {
		return event, err
	}
	text, err := io.ReadAll(io.LimitReader(file, maxEventBytes))
	if err != nil {
		return event, err
	}
	if err := json.Unmarshal(text, &event.Event); err != nil {
		return event, err
	}
	if event.ID == "" || !streamlog.ValidAccount(event.Account) {
		return event, errors.New("not an audit event")
	}
	event.size = diskSpace(text)
	return event, nil
}
