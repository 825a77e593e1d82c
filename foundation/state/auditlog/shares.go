package auditlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// The stream denies purges, and NATS cannot lift that. So the log is trimmed by a cap on the messages of each subject,
// which only the largest subjects reach, and which the server enforces with every append.

const (
	// An account has a share for its own calls, one for the operator's commands, one for each other account that calls
	// it, and one for callers without an account. None can displace the events of another.
	operatorSuffix = "_operator"
	foreignSuffix  = "_foreign"
	systemAccount  = "000000000000"

	// blockBytes is how much of an event one message stands for.
	blockBytes = 2 << 10

	// Percentages of the size limit: Trim starts above the first, stops at the second,
	// and lifts the cap below the third.
	trimAbove = 85
	trimTo    = 80
	liftBelow = 65
	// maxTrimStep bounds the messages that a subject loses at once. The server drops them in its metadata loop.
	maxTrimStep = 8192

	// lowestCapKey, in the stream's metadata, has the lowest cap whose losses recordLosses has yet to record.
	lowestCapKey = "spinifex.lowest-cap"
)

// WithShares makes Append write the format that Trim needs while enabled returns true. Call it before the first Append.
func (l *Log) WithShares(enabled func() bool) *Log {
	l.shared = enabled
	return l
}

// HasShares reports whether Trim is known to have run. It serves WithShares in a process that has no format gate.
func (l *Log) HasShares(ctx context.Context) bool {
	stream, err := l.log.Stream(ctx)
	return err == nil && stream.CachedInfo().Config.Discard == jetstream.DiscardNew
}

// Share names the part of the log, or of a backlog, that the event counts against.
func (e *Event) Share() string {
	switch {
	case e.Service == "operator":
		return e.Account + operatorSuffix
	case streamlog.ValidAccount(e.CallerAccount):
		return e.Account + "." + e.CallerAccount
	case e.CallerAccount != "", e.Account == systemAccount && e.Service != "cluster":
		return e.Account + foreignSuffix
	}
	return e.Account
}

// pad precedes a large event with an empty message for each further block, so that a subject's count of messages
// measures its size. A lost one only makes the event count less, so none is acknowledged.
func (l *Log) pad(share, id string, size int) {
	for i := range (size - 1) / blockBytes {
		padding := nats.NewMsg(Subject + share)
		padding.Header.Set(jetstream.MsgIDHeader, id+"+"+strconv.Itoa(i))
		_ = l.js.Conn().PublishMsg(padding)
	}
}

// Trim keeps room in the log by dropping the oldest events of the largest shares, and returns the free bytes. After its
// first call a full log rejects events instead of dropping anybody's, so one process must call it regularly.
func (l *Log) Trim(ctx context.Context) (free int64, err error) {
	for threshold := int64(trimAbove); ; threshold = trimTo {
		stream, err := kvstore.FindStream(ctx, l.js, Stream)
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			return 0, nil
		}
		if err != nil {
			return 0, fmt.Errorf("auditlog: open the stream: %w", err)
		}
		config := stream.CachedInfo().Config
		used := int64(stream.CachedInfo().State.Bytes)
		switch {
		case config.Discard != jetstream.DiscardNew, !slices.Equal(config.Subjects, l.log.Subjects("")):
			config.Discard = jetstream.DiscardNew
			config.Subjects = l.log.Subjects("")
			setMetadata(&config, sharedAfterKey, strconv.FormatUint(stream.CachedInfo().State.LastSeq, 10))
		case config.MaxMsgsPerSubject <= 0 && lowestCap(config) > 0:
			if err := l.recordLosses(ctx, stream, &config); err != nil {
				return 0, err
			}
		case config.MaxBytes > 0 && used*100 > config.MaxBytes*threshold:
			if err := lowerCap(ctx, stream, &config); err != nil {
				return 0, err
			}
		case config.MaxMsgsPerSubject > 0 && used*100 < config.MaxBytes*liftBelow:
			config.MaxMsgsPerSubject = -1
		default:
			return config.MaxBytes - used, nil
		}
		if _, err := l.js.UpdateStream(ctx, config); err != nil {
			return 0, fmt.Errorf("auditlog: set the size of the shares: %w", err)
		}
	}
}

// lowerCap sets the cap a little below the largest subject.
func lowerCap(ctx context.Context, stream jetstream.Stream, config *jetstream.StreamConfig) error {
	counts, err := countMessages(ctx, stream, Subject+">")
	if err != nil {
		return err
	}
	var largest int64
	for _, count := range counts {
		largest = max(largest, int64(count))
	}
	if largest <= 1 {
		return fmt.Errorf("auditlog: %d bytes are too few for %d shares", config.MaxBytes, len(counts))
	}
	config.MaxMsgsPerSubject = largest - min(largest/16+1, maxTrimStep)
	if lowest := lowestCap(*config); lowest == 0 || uint64(config.MaxMsgsPerSubject) < lowest {
		setMetadata(config, lowestCapKey, strconv.FormatInt(config.MaxMsgsPerSubject, 10))
	}
	return nil
}

// lowestCap returns 0 for a log that has no cap and whose losses are recorded.
func lowestCap(config jetstream.StreamConfig) uint64 {
	lowest, _ := strconv.ParseUint(config.Metadata[lowestCapKey], 10, 64)
	return lowest
}

func countMessages(ctx context.Context, stream jetstream.Stream, subjects string) (map[string]uint64, error) {
	info, err := stream.Info(ctx, jetstream.WithSubjectFilter(subjects))
	if err != nil {
		return nil, fmt.Errorf("auditlog: measure the shares: %w", err)
	}
	return info.State.Subjects, nil
}

// FullShare is a share in which each new event displaces an old one.
type FullShare struct {
	Account string
	// Caller says in words whose calls the share holds. It is empty for the account's own.
	Caller string
	// Oldest is the position of its oldest event.
	Oldest Cursor
}

func callerOf(subject string) string {
	_, account, found := strings.Cut(strings.TrimPrefix(subject, Subject), ".")
	switch {
	case found:
		return "account " + account
	case strings.HasSuffix(subject, operatorSuffix):
		return "the operator"
	case strings.HasSuffix(subject, foreignSuffix):
		return "outside callers"
	}
	return ""
}

// FullShares returns the shares that are being trimmed, ordered by account.
func (l *Log) FullShares(ctx context.Context) ([]FullShare, error) {
	stream, err := kvstore.FindStream(ctx, l.js, Stream)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("auditlog: open the stream: %w", err)
	}
	return l.sharesAtCap(ctx, stream, "", uint64(max(stream.CachedInfo().Config.MaxMsgsPerSubject, 0)))
}

// sharesAtCap returns the shares of an account, or of all for "", that have reached a cap. 0 is no cap.
func (l *Log) sharesAtCap(
	ctx context.Context, stream jetstream.Stream, account string, limit uint64,
) (shares []FullShare, err error) {
	if limit == 0 {
		return nil, nil
	}
	for _, filter := range l.log.Subjects(account) {
		counts, err := countMessages(ctx, stream, filter)
		if err != nil {
			return nil, err
		}
		for _, subject := range slices.Sorted(maps.Keys(counts)) {
			if counts[subject] < limit {
				continue
			}
			first, err := stream.GetMsg(ctx, 1, jetstream.WithGetMsgSubject(subject))
			if err != nil {
				return nil, fmt.Errorf("auditlog: read the first event of %s: %w", subject, err)
			}
			oldest := Cursor{Sequence: first.Sequence, Stored: first.Time}
			shares = append(shares, FullShare{
				Account: l.log.AccountOf(subject), Caller: callerOf(subject), Oldest: oldest,
			})
		}
	}
	return shares, nil
}
