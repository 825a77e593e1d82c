package tasks

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/container"
)

const (
	shipEvery = 500 * time.Millisecond
	// batchBytes of the log make one batch; maxEvent is where Docker's awslogs driver cuts an event.
	batchBytes = 256 << 10
	maxEvent   = 256<<10 - logsapi.EventOverhead
	// multilineWait is how long an event stays open for further lines.
	multilineWait = 5 * time.Second
	writeTimeout  = 20 * time.Second
	// flushTimeout is how long the logs may delay the end of a task, lastFlushTimeout its deletion.
	flushTimeout     = 10 * time.Second
	lastFlushTimeout = time.Minute
	gapNotice        = "(output is missing here: the container wrote faster than its log could be sent)"
)

// shipper sends a container's log to a log stream, each line once.
//
// A batch is saved, with its id and the position after it, before it is sent. After a crash the same batch is sent
// again, and the log store knows it by its id.
type shipper struct {
	task         *task
	source, file string
	target       logsapi.Target
	// firstLine matches the lines that begin an event; nil is every line.
	firstLine *regexp.Regexp
	loaded    bool
	cipher    *container.LogCipher // of a private task, once loaded
	checkpoint
}

type checkpoint struct {
	Cursor container.LogCursor `json:"cursor"`
	// Partial are the unfinished lines of standard output and standard error, Open is an unfinished event.
	Partial [2]fragment     `json:"partial,omitzero"`
	Open    fragment        `json:"open,omitzero"`
	BatchID string          `json:"batch_id,omitzero"`
	Batch   []logsapi.Event `json:"batch,omitzero"`
}

// fragment holds bytes because it may end within a character.
type fragment struct {
	At   time.Time `json:"at"`
	Text []byte    `json:"text"`
}

func (t *task) newShipper(i int) *shipper {
	to := t.spec.Containers[i].Logs
	firstLine, _ := to.FirstLine() // Ensure has checked it
	return &shipper{
		task: t, source: t.driver.runtime.Dir(t.id(i)), file: fmt.Sprintf("logs-%d.json", i), firstLine: firstLine,
		target: logsapi.Target{Account: t.Record.Account, Group: to.Group, Stream: to.Stream, CreateGroup: to.CreateGroup},
	}
}

// follow ships until ctx ends. It polls a log that is being written, and waits for a quiet one to change.
func (s *shipper) follow(ctx context.Context, to logsapi.Writer, files *fileWatcher) {
	var failing, quiet bool
	for retry.Sleep(ctx, shipEvery) == nil {
		var unchanged context.Context
		stop := func() {}
		if quiet { // the watch begins before the round, so that no line falls between them
			// If the log does not exist yet, or the host is out of watches, polling continues.
			if watch, stopWatch, err := files.untilChanged(ctx, filepath.Join(s.source, "log")); err == nil {
				unchanged, stop = watch, stopWatch
			}
		}
		before := s.Cursor
		err := s.ship(ctx, to, false)
		if err != nil && !failing && ctx.Err() == nil {
			s.task.log.Warn("cannot ship a container's log; will retry", "error", err)
		}
		failing = err != nil
		quiet = !failing && s.Cursor == before && s.Open.At.IsZero()
		if quiet && unchanged != nil {
			<-unchanged.Done()
		}
		stop()
	}
}

// flushLogs ships the rest of the logs of a task whose containers have ended.
func (t *task) flushLogs(ctx context.Context, patience time.Duration) (failed error) {
	to := t.driver.cloud.Logs
	if to == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, s := range t.shippers {
		err := persist(ctx, logsapi.Refused, func(ctx context.Context) error { return s.ship(ctx, to, true) })
		failed = errors.Join(failed, err)
	}
	return failed
}

// ship sends what the log has now. With last, unfinished lines are sent as they are.
func (s *shipper) ship(ctx context.Context, to logsapi.Writer, last bool) error {
	if !s.loaded {
		if err := s.load(); err != nil {
			return err
		}
		s.loaded = true
	}
	for more := true; more; {
		if len(s.Batch) == 0 {
			var err error
			if more, err = s.collect(last); err != nil {
				return err
			}
		}
		if len(s.Batch) == 0 {
			continue
		}
		// A refusal is the account's own doing, such as a deleted group.
		if err := s.write(ctx, to, s.BatchID, s.Batch); err != nil && !logsapi.Refused(err) {
			return err
		}
		s.BatchID, s.Batch = "", nil
		s.save()
	}
	return nil
}

func (s *shipper) write(ctx context.Context, to logsapi.Writer, id string, events []logsapi.Event) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return to.Write(ctx, logsapi.Batch{Target: s.target, ID: id, Events: events})
}

// collect makes the next batch, and reports whether another should follow at once.
func (s *shipper) collect(last bool) (more bool, err error) {
	before := s.Cursor
	lines, gap, err := s.Cursor.Next(s.source, batchBytes)
	if err != nil {
		s.Cursor = before
		return false, err
	}
	if gap && len(lines) > 0 {
		s.closeAll()
		s.Batch = append(s.Batch, logsapi.Event{Time: lines[0].Time.UnixMilli(), Message: gapNotice})
	}
	for _, line := range lines {
		s.add(line)
	}
	if len(lines) == 0 && last {
		s.closeAll()
	} else if len(lines) == 0 && time.Since(s.Open.At) > multilineWait {
		s.closeEvent()
	}
	if len(s.Batch) > 0 {
		s.BatchID = rand.Text()
		s.save()
	}
	// A trickle of fresh lines waits for the next round, rather than make a batch of each.
	return len(lines) > 0 && (last || time.Since(lines[0].Time) > shipEvery), nil
}

func (s *shipper) add(line container.Line) {
	partial := &s.Partial[0]
	if line.Stderr {
		partial = &s.Partial[1]
	}
	if len(partial.Text)+len(line.Text) > maxEvent {
		s.closeLine(partial)
	}
	if partial.At.IsZero() {
		partial.At = line.Time
	}
	if partial.Text = append(partial.Text, line.Text...); !line.Partial {
		s.closeLine(partial)
	}
}

func (s *shipper) closeLine(line *fragment) {
	if line.At.IsZero() {
		return
	}
	if s.Open.At.IsZero() || s.firstLine.Match(line.Text) || len(s.Open.Text)+len(line.Text) >= maxEvent {
		s.closeEvent()
		s.Open = *line
	} else {
		s.Open.Text = append(append(s.Open.Text, '\n'), line.Text...)
	}
	if *line = (fragment{}); s.firstLine == nil {
		s.closeEvent()
	}
}

func (s *shipper) closeEvent() {
	if len(s.Open.Text) > 0 {
		s.Batch = append(s.Batch, logsapi.Event{Time: s.Open.At.UnixMilli(), Message: string(s.Open.Text)})
	}
	s.Open = fragment{}
}

func (s *shipper) closeAll() {
	s.closeLine(&s.Partial[0])
	s.closeLine(&s.Partial[1])
	s.closeEvent()
}
