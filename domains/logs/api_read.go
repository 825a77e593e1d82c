package logs

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/pattern"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	// A token is a direction and a position. It is not sealed: clients know the end of a stream by equal tokens.
	forward, backward = "f/", "b/"
	// positionFormat also makes event IDs, which have 56 digits in AWS.
	positionFormat = "%016d%020d%020d"
	// filterBudget is how long FilterLogEvents searches before it answers with a token.
	filterBudget = 5 * time.Second
)

func formatPosition(prefix string, p store.Position) *string {
	return new(prefix + fmt.Sprintf(positionFormat, p.Time, p.Stream, p.Seq))
}

func parseToken(direction, token string) (p store.Position, err error) {
	_, err = fmt.Sscanf(token, direction+positionFormat, &p.Time, &p.Stream, &p.Seq)
	if err != nil || *formatPosition(direction, p) != token {
		return p, invalid("The specified nextToken is invalid.")
	}
	return p, nil
}

// newQuery leaves out expired events, which Maintain removes only chunk by chunk.
func newQuery(g *store.Group, start *int64, limit *int32) store.Query {
	return store.Query{
		Start: max(resource.Value(start), g.Horizon(time.Now())), End: math.MaxInt64,
		Limit: int(cmp.Or(resource.Value(limit), logsapi.MaxBatchEvents)),
	}
}

// GetLogEvents returns a page of one stream, by default its last.
func (s *Service) GetLogEvents(ctx context.Context, call *aws.Call,
	in *api.GetLogEventsRequest) (*api.GetLogEventsResponse, error) {
	g, err := s.group(ctx, call, in)
	if err != nil {
		return nil, err
	}
	streams, err := s.store.NamedStreams(ctx, g, *in.LogStreamName)
	if err != nil {
		return nil, err
	}
	if len(streams) == 0 {
		return nil, store.ErrNoStream
	}
	q := newQuery(g, in.StartTime, in.Limit)
	q.Streams, q.End = streams, cmp.Or(resource.Value(in.EndTime), q.End)
	var first store.Position
	switch {
	case in.NextToken != nil:
		direction := forward
		if q.Backward = strings.HasPrefix(*in.NextToken, backward); q.Backward {
			direction = backward
		}
		if first, err = parseToken(direction, *in.NextToken); err != nil {
			return nil, err
		}
		q.From = first
	case !resource.Value(in.StartFromHead):
		q.From.Time, q.Backward = math.MaxInt64, true
	}
	events, _, err := s.store.Search(ctx, q)
	end := first
	if len(events) > 0 {
		first, end = events[0].Position, events[len(events)-1].Next()
	}
	out := &api.GetLogEventsResponse{
		Events:            make([]api.OutputLogEvent, len(events)),
		NextBackwardToken: formatPosition(backward, first), NextForwardToken: formatPosition(forward, end),
	}
	for i := range events {
		e := &events[i]
		out.Events[i] = api.OutputLogEvent{Timestamp: &e.Time, IngestionTime: &e.Ingested, Message: &e.Message}
	}
	return out, err
}

// FilterLogEvents returns the events of a group that match a pattern, oldest first.
func (s *Service) FilterLogEvents(ctx context.Context, call *aws.Call,
	in *api.FilterLogEventsRequest) (*api.FilterLogEventsResponse, error) {
	g, err := s.group(ctx, call, in)
	if err != nil {
		return nil, err
	}
	q := newQuery(g, in.StartTime, in.Limit)
	q.Budget = filterBudget
	if end := resource.Value(in.EndTime); end > 0 && end < q.End {
		q.End = end + 1 // inclusive, unlike that of GetLogEvents
	}
	if q.Pattern, err = pattern.ParseContext(ctx, resource.Value(in.FilterPattern)); err != nil {
		return nil, invalid("Invalid filter pattern: %s", err)
	}
	if in.NextToken != nil {
		if q.From, err = parseToken(forward, *in.NextToken); err != nil {
			return nil, err
		}
	}
	if q.Streams, err = s.filteredStreams(ctx, g, in); err != nil {
		return nil, err
	}
	events, next, err := s.store.Search(ctx, q)
	if ctx.Err() != nil { // a match may have been interrupted
		return nil, ctx.Err()
	}
	out := &api.FilterLogEventsResponse{
		Events: make([]api.FilteredLogEvent, len(events)), SearchedLogStreams: []api.SearchedLogStream{},
	}
	if next != nil {
		out.NextToken = formatPosition(forward, *next)
	}
	for i := range events {
		e := &events[i]
		out.Events[i] = api.FilteredLogEvent{
			EventId: formatPosition("", e.Position), LogStreamName: &e.StreamName, Timestamp: &e.Time,
			IngestionTime: &e.Ingested, Message: &e.Message,
		}
	}
	return out, err
}

func (s *Service) filteredStreams(ctx context.Context, g *store.Group,
	in *api.FilterLogEventsRequest) ([]*store.Stream, error) {
	if len(in.LogStreamNames) == 0 {
		return s.store.Streams(ctx, g, resource.Value(in.LogStreamNamePrefix))
	}
	if in.LogStreamNamePrefix != nil {
		return nil, invalid("logStreamNames and logStreamNamePrefix are mutually exclusive.")
	}
	return s.store.NamedStreams(ctx, g, in.LogStreamNames...)
}
