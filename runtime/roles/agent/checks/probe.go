package checks

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// Probe tries one kind of work.
type Probe struct {
	Work machinesapi.Work
	// NotSetUp, if set, is what the host lacks for the work. The Probe then never runs.
	NotSetUp string
	// Programs are the names of the host's programs that the work depends on.
	Programs []string
	// Remedy is what an operator does about a failure.
	Remedy string

	// Before, which may be nil, ends the attempt with its error before anything is created.
	Before func(ctx context.Context) error
	// Try does the work in an empty directory.
	Try func(ctx context.Context, dir string) error
	// Clean, which may be nil, removes what Try has created outside the directory, however far it got and in whichever
	// process.
	Clean func(ctx context.Context, dir string) error
}

// attempt tries the work once, below a directory.
func (p *Probe) attempt(ctx context.Context, parent string) error {
	if p.Before != nil {
		if err := p.Before(ctx); err != nil {
			return err
		}
	}
	if err := p.RemoveLeftovers(ctx, parent); err != nil {
		return Suspect(err)
	}
	dir := filepath.Join(parent, string(p.Work))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Inconclusive(err)
	}
	tryErr := p.Try(ctx, dir)
	if tryErr != nil && ctx.Err() != nil {
		tryErr = Suspect(context.Cause(ctx))
	}
	cleaning, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
	defer cancel()
	cleanErr := p.RemoveLeftovers(cleaning, parent)
	if tryErr != nil {
		return tryErr
	}
	return Suspect(cleanErr)
}

// RemoveLeftovers cleans up after the last attempt below a directory. No attempt may be running.
func (p *Probe) RemoveLeftovers(ctx context.Context, parent string) error {
	dir := filepath.Join(parent, string(p.Work))
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if p.Clean != nil {
		if err := p.Clean(ctx, dir); err != nil {
			return fmt.Errorf("clean up after the check of %s: %w", p.Work, err)
		}
	}
	return os.RemoveAll(dir)
}
