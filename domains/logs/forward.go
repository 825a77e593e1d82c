package logs

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/pattern"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	lambda "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/metrics"
)

const (
	// maxForwardedBytes keeps an invocation below 1 MiB in base64, even if its messages do not compress.
	maxForwardedBytes = 512 << 10
	// forwardTimeout bounds how long the subscriptions of a batch delay its response.
	forwardTimeout = 5 * time.Second
	// A filter whose RegexpSize exceeds largeRegexp could take minutes for a batch, and gets matchTimeout. Other
	// filters have no timeout, so that a busy node loses no events.
	largeRegexp  = 500
	matchTimeout = 5 * time.Second
	// An invocation that Lambda could not queue is tried again every forwardRetry, for up to forwardPatience.
	forwardRetry    = 5 * time.Second
	forwardPatience = time.Hour
	// maxBacklogBytes bounds the payloads that a daemon keeps for that, and maxAccountBacklog those of one account.
	maxBacklogBytes   = 64 << 20
	maxAccountBacklog = 8 << 20
)

// forwarding is one invocation for a subscription filter.
type forwarding struct {
	account, group string
	filter         store.Subscription
	payload        []byte
	events         int
	created        time.Time
}

type forwardedEvent struct {
	ID        string `json:"id"`
	Timestamp int64  `json:"timestamp"`
	Message   string `json:"message"`
}

// forward queues the invocations for a write that has succeeded. It does so before the write is acknowledged, so that
// no event is lost with this node unless Lambda's queue is failing too.
func (s *Service) forward(ctx context.Context, w *store.Write) {
	if len(w.Stored) == 0 || len(w.StoredIn.Subscriptions) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), forwardTimeout)
	defer cancel()
	for _, filter := range w.StoredIn.Subscriptions {
		for _, events := range s.matchingEvents(ctx, w, filter, matchTimeout) {
			f := forwarding{account: w.Account, group: w.Group, filter: filter, events: len(events), created: time.Now()}
			f.payload = awslogsEvent(w, filter.Name, events)
			s.deliver(ctx, f)
		}
	}
}

// matchingEvents returns the events for a filter, split into invocations. A filter with very large regular expressions
// stops at the timeout, and the remaining events count as delivery errors.
func (s *Service) matchingEvents(ctx context.Context, w *store.Write, filter store.Subscription,
	timeout time.Duration) (parts [][]forwardedEvent) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	compiled, err := pattern.ParseContext(ctx, filter.Pattern)
	if err != nil || isOwnStream(w.Stream, filter.Function) { // the pattern was checked when it was stored
		return nil
	}
	if compiled.RegexpSize() > largeRegexp {
		timer := time.AfterFunc(timeout, cancel)
		defer timer.Stop()
	}
	size := 0
	first := w.Next - int64(len(w.Stored))
	for i, e := range w.Stored {
		matched := compiled.Match([]byte(e.Message))
		if ctx.Err() != nil {
			f := forwarding{account: w.Account, group: w.Group, filter: filter}
			s.countForwarding(f, "DeliveryErrors", "Count", len(w.Stored)-i)
			break
		}
		if !matched {
			continue
		}
		size += len(e.Message) + logsapi.EventOverhead
		if len(parts) == 0 || size > maxForwardedBytes {
			parts = append(parts, nil)
			size = len(e.Message) + logsapi.EventOverhead
		}
		id := formatPosition("", store.Position{Time: max(e.Time, 0), Stream: w.StreamID, Seq: first + int64(i)})
		last := &parts[len(parts)-1]
		*last = append(*last, forwardedEvent{ID: *id, Timestamp: e.Time, Message: e.Message})
	}
	return parts
}

// isOwnStream reports whether a function writes a stream, which would invoke it forever. In a log group other than
// its default one, a function's streams are named "DATE/FUNCTION[VERSION]ID".
func isOwnStream(stream, functionARN string) bool {
	_, name, _ := strings.Cut(functionARN, ":"+lambdaapi.FunctionType+":")
	name, _, _ = strings.Cut(name, ":")
	return strings.Contains(stream, "/"+name+"[")
}

// awslogsEvent returns the payload that AWS sends: JSON, compressed and in base64. Neither the encoding of these types
// nor a write to memory can fail.
func awslogsEvent(w *store.Write, filter string, events []forwardedEvent) []byte {
	var data bytes.Buffer
	compressor, _ := gzip.NewWriterLevel(&data, gzip.BestSpeed)
	encoder := json.NewEncoder(compressor)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(map[string]any{
		"messageType": "DATA_MESSAGE", "owner": w.Account, "logGroup": w.Group, "logStream": w.Stream,
		"subscriptionFilters": []string{filter}, "logEvents": events,
	})
	_ = compressor.Close()
	payload, _ := json.Marshal(map[string]map[string][]byte{"awslogs": {"data": data.Bytes()}})
	return payload
}

// deliver queues an invocation, keeps it for another attempt, or drops it.
func (s *Service) deliver(ctx context.Context, f forwarding) {
	_, err := s.invoke(ctx, f, lambda.InvocationTypeEvent)
	switch {
	case err == nil:
		s.countForwarding(f, "ForwardedLogEvents", "Count", f.events)
		s.countForwarding(f, "ForwardedBytes", "Bytes", len(f.payload))
	case !isPermanent(err) && time.Since(f.created) < forwardPatience && s.backlog.add(f):
		s.countForwarding(f, "DeliveryThrottling", "Count", f.events)
	default:
		s.countForwarding(f, "DeliveryErrors", "Count", f.events)
		if minute := time.Now().Unix() / 60; s.forwardWarned.Swap(minute) != minute {
			s.host.Log.Warn("cannot deliver log events to a subscription's function",
				"account", f.account, "group", f.group, "function", f.filter.Function, "error", err)
		}
	}
}

// invoke calls a filter's function. Its policy may name the service's global or regional principal, and regional
// reports which one was used.
func (s *Service) invoke(ctx context.Context, f forwarding, invocationType string) (regional bool, err error) {
	for _, regional = range []bool{f.filter.Regional, !f.filter.Regional} {
		as := aws.Identity{
			Service: "logs.amazonaws.com", Account: f.account, NeedsPolicy: true,
			SourceARN: logsapi.GroupARN(s.host.Region, f.account, f.group) + ":*",
		}
		if regional {
			as.Service = "logs." + s.host.Region + ".amazonaws.com"
		}
		_, err = s.host.Client(as).Call(ctx, lambdaapi.SigningName, lambda.OpInvoke, &lambda.InvocationRequest{
			FunctionName: new(f.filter.Function), InvocationType: &invocationType, Payload: f.payload,
		})
		if refused, ok := errors.AsType[*aws.Error](err); !ok || !strings.HasPrefix(refused.Code, "AccessDenied") {
			break
		}
	}
	return regional, err
}

// isPermanent reports whether Lambda has refused a call for a reason that repeating it does not remove.
func isPermanent(err error) bool {
	refused, ok := errors.AsType[*aws.Error](err)
	return ok && refused.Status < http.StatusInternalServerError && refused.Code != lambda.CodeTooManyRequestsException
}

func (s *Service) countForwarding(f forwarding, name, unit string, value int) {
	dimensions := map[string]string{"LogGroupName": f.group, "DestinationType": "Lambda", "FilterName": f.filter.Name}
	point := metrics.Point{Name: name, Dimensions: dimensions, Value: float64(value), Unit: unit}
	s.host.Metrics.Put(f.account, "AWS/Logs", point)
}

// retryForwardings runs until ctx ends.
func (s *Service) retryForwardings(ctx context.Context) error {
	for tick := time.Tick(forwardRetry); ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick:
			s.drainBacklog(ctx)
		}
	}
}

func (s *Service) drainBacklog(ctx context.Context) {
	for _, f := range s.backlog.take() {
		attempt, cancel := context.WithTimeout(ctx, forwardTimeout)
		g, err := s.store.Group(attempt, f.account, f.group)
		deleted := errors.Is(err, store.ErrNoGroup) || err == nil && !slices.Contains(g.Subscriptions, f.filter)
		if !deleted {
			s.deliver(attempt, f)
		}
		cancel()
	}
}

// backlog has the invocations that wait for another attempt. The zero value is empty.
type backlog struct {
	mu        sync.Mutex
	waiting   []forwarding
	total     int
	byAccount map[string]int
}

// add reports false if there is no room.
func (b *backlog) add(f forwarding) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	size := len(f.payload)
	if b.total+size > maxBacklogBytes || b.byAccount[f.account]+size > maxAccountBacklog {
		return false
	}
	if b.byAccount == nil {
		b.byAccount = map[string]int{}
	}
	b.waiting = append(b.waiting, f)
	b.total += size
	b.byAccount[f.account] += size
	return true
}

func (b *backlog) take() []forwarding {
	b.mu.Lock()
	defer b.mu.Unlock()
	waiting := b.waiting
	b.waiting = nil
	b.total = 0
	b.byAccount = nil
	return waiting
}
