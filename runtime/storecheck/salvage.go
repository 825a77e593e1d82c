package storecheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// Loss is what Salvage drops from one stream.
type Loss struct {
	Stream string `json:"stream"`
	// Dropped describes each damaged part.
	Dropped []string `json:"dropped"`
	// Effect says what the loss means for the service whose log the stream is.
	Effect string `json:"effect,omitzero"`
	// Originals is the directory that keeps the changed files as they were.
	Originals string `json:"originals,omitzero"`
}

// SalvageOptions configure Salvage.
type SalvageOptions struct {
	// Apply drops the records. Without it, Salvage only lists them.
	Apply bool
	// Placeholders has a value by the prefix of a log's name. It is stored in place of each missing record, so that
	// readers can tell the operator's decision from damage that can still be repaired. Such a log must have one
	// subject, and lose records only from its beginning. With an empty value the gaps stay, and the log ends at its
	// last remaining record.
	Placeholders map[string]string
}

func (o SalvageOptions) placeholder(stream string) (value string, isLog bool) {
	for prefix, value := range o.Placeholders {
		if strings.HasPrefix(stream, prefix) {
			return value, true
		}
	}
	return "", false
}

// Salvage drops the damaged records of every damaged stream, and keeps all others. The server must not be running.
func (s Store) Salvage(ctx context.Context, opts SalvageOptions) ([]Loss, error) {
	reports, err := s.Verify(ctx)
	if err != nil {
		return nil, err
	}
	gaps, err := s.findGaps(opts, reports)
	if err != nil {
		return nil, err
	}
	losses := []Loss{}
	for _, r := range slices.Concat(reports, gaps) {
		if r.State == Salvaged {
			continue
		}
		found, err := s.scanStream(ctx, r.Stream, nil)
		if err != nil {
			return losses, err
		}
		loss := Loss{Stream: r.Stream, Dropped: found.faults}
		if len(loss.Dropped) == 0 {
			loss.Dropped = []string{r.Detail}
		}
		if opts.Apply {
			loss.Originals = s.newAsidePath(r.Stream)
			if err := s.salvageStream(r, loss.Originals, opts); err != nil {
				return losses, fmt.Errorf("salvage the stream %s: %w", r.Stream, err)
			}
		}
		losses = append(losses, loss)
	}
	return losses, nil
}

func tolerateNothing(*block, span) bool { return false }

func (s Store) salvageStream(r Report, originals string, opts SalvageOptions) error {
	// The stream stays marked until the end, so an interrupted salvage is not taken for an intact copy.
	if err := writeReport(r); err != nil {
		return err
	}
	if err := os.MkdirAll(originals, 0o700); err != nil {
		return err
	}
	indexes, err := s.blocks(r.Stream)
	if err != nil {
		return err
	}
	log, err := s.newLogRewriter(r.Stream, opts) // it reads the index
	if err != nil {
		return err
	}
	salvaged := (*block).withoutBadSpans
	if log != nil {
		salvaged = log.rewrite
	}
	// The server's index lists the dropped records. Without it, the server builds a new one from the blocks.
	indexFile := s.indexFile(r.Stream)
	err = os.Rename(indexFile, filepath.Join(originals, filepath.Base(indexFile)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, index := range indexes {
		b, faults, err := s.scanBlock(r.Stream, index, tolerateNothing)
		if err != nil {
			return err
		}
		content := salvaged(b)
		if len(faults) == 0 && bytes.Equal(content, b.data) {
			continue
		}
		file := s.blockFile(r.Stream, index)
		if err := os.Link(file, filepath.Join(originals, filepath.Base(file))); err != nil {
			return err
		}
		modified := s.modified(r.Stream, index)
		if err := privatefile.Write(file, content); err != nil {
			return err
		}
		// Verify derives the time of a crash from the blocks.
		if err := os.Chtimes(file, time.Time{}, modified); err != nil {
			return err
		}
	}
	if err := errors.Join(syncPath(originals), syncPath(s.blocksDir(r.Stream))); err != nil {
		return err
	}
	r.State = Salvaged
	if s.Clustered {
		return writeReport(r)
	}
	return s.Accept(r)
}

// Accept lets a salvaged copy serve.
func (s Store) Accept(r Report) error {
	if err := os.Remove(filepath.Join(r.Path, reportFile)); err != nil {
		return err
	}
	return syncPath(r.Path)
}

// CheckComplete returns an error if a copy of the store would lack records without the operator's consent: a stream
// is damaged, or is still being rebuilt. The server must not be running.
func (s Store) CheckComplete(ctx context.Context) error {
	reports, err := s.Verify(ctx)
	if err != nil {
		return err
	}
	aside, err := s.asideReports()
	if err != nil {
		return err
	}
	aside = slices.DeleteFunc(aside, isListBeingRebuilt) // the streams have their records without it
	var errs []error
	for _, r := range slices.Concat(reports, aside) {
		switch r.State {
		case Damaged:
			errs = append(errs, fmt.Errorf("the stream %s is damaged: in %s, %s", r.Stream, r.Path, r.Detail))
		case Rebuilding:
			errs = append(errs, fmt.Errorf("the stream %s is not rebuilt yet after damage: %s", r.Stream, r.Path))
		}
	}
	if len(errs) == 0 {
		return nil
	}
	remedy := "restore a backup into an empty data directory"
	if s.Clustered {
		remedy = "use another node's copy"
	}
	return fmt.Errorf("%w; nothing was changed: %s, or discard the damaged records with spinifex bucket salvage",
		errors.Join(errs...), remedy)
}
