package kvstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	// brokerPrefix begins the subjects that a Broker serves: <prefix><client>.<what>.<stream>, and more after it.
	brokerPrefix = "spinifex.broker."
	// deliverPrefix begins those to which watches of other accounts are delivered: <prefix><client>.<any>.
	deliverPrefix = "spinifex.deliver."

	// flowPrefix begins the subjects on which a server hears that a watch can take more.
	flowPrefix = "$JS.FC."

	brokerOpens   = "open"
	brokerWatches = "watch"

	// brokerCalls bounds what a Broker does at once.
	brokerCalls = 64
)

// Broker creates streams and starts watches on behalf of clients in other NATS accounts. These clients must not do so
// themselves, because JetStream publishes the messages of a stream or consumer to any subject that its creator names,
// without checking the creator's permissions. They send all other requests directly to JetStream. The Broker also
// cleans up what earlier releases left in the streams.
//
// A client is named "<node>.<role>". Its account imports the subjects returned by [Reads] and [Deliveries].
type Broker struct {
	js   jetstream.JetStream
	open func(ctx context.Context, stream string) error
	log  *slog.Logger
}

// NewBroker returns a Broker that uses js, a connection to the account that owns the streams. open is called for a
// stream that a client wants to use. It must create the stream if necessary and correct its settings.
func NewBroker(js jetstream.JetStream, open func(ctx context.Context, stream string) error, log *slog.Logger) *Broker {
	return &Broker{js: js, open: open, log: log}
}

// Reads returns the subjects that a client needs to read a stream: JetStream API requests and flow control replies. It
// maps each subject that the client publishes to its counterpart in the account that owns the streams.
func Reads(client, stream string) map[string]string {
	subjects := Opens(client, stream)
	subjects[apiPrefix+"STREAM.MSG.GET."+stream] = apiPrefix + "STREAM.MSG.GET." + stream
	watches := brokerPrefix + client + "." + brokerWatches
	subjects[apiPrefix+"CONSUMER.CREATE."+stream+".>"] = watches + "." + stream + ".>"
	subjects[flowPrefix+stream+".>"] = flowPrefix + stream + ".>"
	return subjects
}

// Opens returns the subset of [Reads] that a client needs to open a stream, which the Broker creates if necessary.
func Opens(client, stream string) map[string]string {
	opens := brokerPrefix + client + "." + brokerOpens + "." + stream
	return map[string]string{
		apiPrefix + "STREAM.INFO." + stream:   apiPrefix + "STREAM.INFO." + stream,
		apiPrefix + "STREAM.CREATE." + stream: opens,
		apiPrefix + "STREAM.UPDATE." + stream: opens,
	}
}

// Deliveries returns the subject pattern on which a client receives watch updates, and its counterpart in the account
// that owns the streams.
func Deliveries(client string) (own, streams string) {
	return natskv.DeliverSubject, deliverPrefix + client + ".*"
}

// Elections returns the subject that tells a client of a stream about its leader changes, in both accounts. Without
// it, the client notices a lost leader only by its timeouts.
func Elections(stream string) string { return natskv.ElectionSubject(stream) }

// Run serves requests until ctx ends, and returns the context's cause. Any number of processes may run a Broker; each
// request is handled by one of them.
func (b *Broker) Run(ctx context.Context) error {
	var calls errgroup.Group
	calls.SetLimit(brokerCalls)
	defer func() { _ = calls.Wait() }() // after the subscription has ended, so that another process is asked meanwhile
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	asked := make(chan *nats.Msg, brokerCalls)
	sub, err := b.js.Conn().ChanQueueSubscribe(brokerPrefix+">", "broker", asked)
	if err != nil {
		return fmt.Errorf("serve other accounts: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone, and the subscription with it
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case msg := <-asked:
			calls.Go(func() error { b.serve(ctx, msg); return nil })
		}
	}
}

// serve answers as JetStream would.
func (b *Broker) serve(ctx context.Context, msg *nats.Msg) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	answer, err := b.do(ctx, msg)
	if err != nil {
		fault := &jetstream.APIError{Code: 503, Description: err.Error()}
		if told, ok := errors.AsType[jetstream.JetStreamError](err); ok && told.APIError() != nil {
			fault = told.APIError()
		}
		b.log.Warn("request from another account failed", "subject", msg.Subject, "error", err)
		answer = apiFault{Error: fault}
	}
	body, err := json.Marshal(answer)
	if err == nil {
		err = msg.Respond(body)
	}
	if err != nil {
		b.log.Warn("cannot respond to another account", "subject", msg.Subject, "error", err)
	}
}

func (b *Broker) do(ctx context.Context, msg *nats.Msg) (any, error) {
	parts := strings.SplitN(strings.TrimPrefix(msg.Subject, brokerPrefix), ".", 5) // node, role, what, stream, rest
	if len(parts) < 4 {
		return nil, &jetstream.APIError{Code: 400, Description: "bad request"}
	}
	client, what, stream := parts[0]+"."+parts[1], parts[2], parts[3]
	if what == brokerOpens {
		if err := b.open(ctx, stream); err != nil {
			return nil, err
		}
		s, err := FindStream(ctx, b.js, stream)
		if err != nil {
			return nil, err
		}
		return s.CachedInfo(), nil
	}
	var request struct {
		Config jetstream.ConsumerConfig `json:"config"`
	}
	if err := json.Unmarshal(msg.Data, &request); err != nil {
		return nil, &jetstream.APIError{Code: 400, Description: "bad request"}
	}
	inbox := strings.Split(request.Config.DeliverSubject, ".")
	if what != brokerWatches || len(inbox) != 3 {
		return nil, &jetstream.APIError{Code: 403, Description: "this account can create only watches"}
	}
	// Nothing of the request but these.
	watch := natskv.WatchConfig(deliverPrefix+client+"."+inbox[1], request.Config.FilterSubject)
	watch.FlowControl, watch.HeadersOnly = request.Config.FlowControl, request.Config.HeadersOnly
	if request.Config.DeliverPolicy == jetstream.DeliverByStartSequencePolicy {
		watch.DeliverPolicy, watch.OptStartSeq = jetstream.DeliverByStartSequencePolicy, request.Config.OptStartSeq
	}
	return natskv.CreateWatchConsumer(ctx, b.js, stream, watch)
}
