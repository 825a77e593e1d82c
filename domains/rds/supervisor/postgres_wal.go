package supervisor

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

const segmentSize = maxPiece

// lsn is a position in the WAL.
type lsn uint64

// String is PostgreSQL's notation.
func (l lsn) String() string { return fmt.Sprintf("%X/%X", uint64(l>>32), uint32(l)) }

func (l lsn) segmentStart() lsn { return l - l%segmentSize }

type walCursor struct {
	timeline uint32
	position lsn
}

// String is also how a line of a timeline's history begins.
func (c walCursor) String() string { return fmt.Sprintf("%d %s", c.timeline, c.position) }

// selectWALEnd returns the end of a primary's flushed WAL, as the text of a walCursor.
const selectWALEnd = `SELECT ('x' || left(pg_walfile_name(flushed), 8))::bit(32)::int || ' ' || flushed
	FROM pg_current_wal_flush_lsn() flushed`

func parseWALCursor(text string) (c walCursor, err error) {
	var high, low uint32
	_, err = fmt.Sscanf(text, "%d %X/%X", &c.timeline, &high, &low)
	c.position = lsn(high)<<32 | lsn(low)
	return c, err
}

func (c walCursor) segment() string {
	return fmt.Sprintf("%08X%08X%08X", c.timeline, uint64(c.position>>32), uint32(c.position)/segmentSize)
}

func historyFile(timeline uint32) string { return fmt.Sprintf("%08X.history", timeline) }

// advance returns the cursor after the next piece, given the end of the WAL and the history of its timeline. It stays
// within a segment, or else moves to the next timeline, whose first segment repeats the start of the one that it forks
// from. What an old primary wrote after the fork may be in the archive already; recovery passes it over.
func (c walCursor) advance(end walCursor, history string) (walCursor, error) {
	segmentEnd := c.position.segmentStart() + segmentSize
	if c.timeline == end.timeline && c.position <= end.position {
		return walCursor{c.timeline, min(end.position, segmentEnd)}, nil
	}
	var forks []walCursor
	for line := range strings.Lines(history) {
		if fork, err := parseWALCursor(line); err == nil && fork.timeline >= c.timeline {
			forks = append(forks, fork)
		}
	}
	if len(forks) == 0 || forks[0].timeline != c.timeline {
		return c, ErrGap
	}
	if forkSegment := forks[0].position.segmentStart(); c.position >= forkSegment {
		return walCursor{append(forks, end)[1].timeline, forkSegment}, nil
	}
	return walCursor{c.timeline, segmentEnd}, nil
}

// readLog reads flushed WAL straight from its files. Unlike archive_timeout, that pads no segment every few seconds.
func (p *postgres) readLog(ctx context.Context, _ *Config, cursor string) (Piece, []byte, error) {
	now, text := time.Now().UTC(), ""
	err := p.db.QueryRowContext(ctx, selectWALEnd).Scan(&text)
	if err != nil || cursor == "" || cursor == text {
		return Piece{Next: text, Through: now}, nil, err
	}
	end, err := parseWALCursor(text)
	if err != nil {
		return Piece{}, nil, err
	}
	from, err := parseWALCursor(cursor)
	if err != nil {
		return Piece{}, nil, ErrGap
	}
	history, _ := os.ReadFile(dataDir + "/pg_wal/" + historyFile(end.timeline)) // the first timeline has none
	next, err := from.advance(end, string(history))
	if err != nil {
		return Piece{}, nil, err
	}
	piece := Piece{File: from.segment(), Offset: int64(from.position % segmentSize), Next: next.String()}
	length := int64(next.position - from.position)
	if next.timeline != from.timeline {
		piece.File, piece.Offset = historyFile(next.timeline), 0
		info, err := os.Stat(dataDir + "/pg_wal/" + piece.File)
		if err != nil {
			return Piece{}, nil, ErrGap
		}
		length = info.Size()
	}
	if next == end {
		piece.Through = now
	}
	data, err := readRange("pg_wal/"+piece.File, piece.Offset, length)
	return piece, data, err
}
