package store

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

// pagedLog is the Store's Log as a replog.Log, for one append or catch-up. It keeps the page that it read last, so the
// catch-up after a lost race starts with the page that showed the winner.
type pagedLog struct {
	store *Store
	// page has the entries that nextBuffered has not returned yet. It is nil before the first read.
	page     *Page
	reported string
}

// Append implements replog.Log.
func (l *pagedLog) Append(ctx context.Context, after uint64, record []byte) error {
	won, err := l.store.log.Append(ctx, after, record)
	switch {
	case errors.Is(err, ErrNoSpace):
		return replog.ErrFull
	case errors.Is(err, ErrTooLarge):
		return replog.ErrTooLarge
	case err == nil && !won:
		return kvsync.ErrRevisionMismatch
	}
	return l.report(err)
}

// Next implements replog.Log. It always reads a new page.
func (l *pagedLog) Next(ctx context.Context, after uint64) (uint64, []byte, error) {
	page, err := l.store.log.Read(ctx, after)
	if err != nil || len(page.Entries) == 0 {
		return 0, nil, l.report(err)
	}
	l.page = &page
	return page.Entries[0].Number, page.Entries[0].Data, nil
}

// Last implements replog.Log.
func (l *pagedLog) Last(ctx context.Context) (uint64, []byte, error) {
	last, err := l.store.log.Last(ctx)
	return last.Number, last.Data, err
}

// nextBuffered is Next for a caller that reads in order. It waits out an unavailable log.
func (l *pagedLog) nextBuffered(ctx context.Context, after uint64) (uint64, []byte, error) {
	for l.page == nil || len(l.page.Entries) == 0 && l.page.More {
		page, err := persist(ctx, l.store, func() (Page, error) { return l.store.log.Read(ctx, after) })
		if err != nil {
			return 0, nil, err
		}
		l.page = &page
	}
	if len(l.page.Entries) == 0 {
		return 0, nil, nil
	}
	entry := l.page.Entries[0]
	l.page.Entries = l.page.Entries[1:]
	return entry.Number, entry.Data, nil
}

func (l *pagedLog) report(err error) error {
	if err != nil && !errors.Is(err, context.Canceled) {
		l.store.reportUnavailable(err, &l.reported)
	}
	return err
}
