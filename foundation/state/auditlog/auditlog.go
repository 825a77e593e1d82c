package auditlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

const (
	// Stream is the name of the stream, and Subject begins those of its events; the account follows.
	Stream  = "spinifex-audit"
	Subject = "spinifex.audit."

	keep = 90 * 24 * time.Hour
	// MostBytes is the most that the log keeps.
	MostBytes = 1 << 30
)

// Event is one mutating call.
type Event struct {
	ID        string    `json:"id"` // the request id
	Time      time.Time `json:"time"`
	Account   string    `json:"account"`
	Principal string    `json:"principal"`         // an ARN or a service principal
	UserID    string    `json:"user_id,omitempty"` // unique id, as GetCallerIdentity answers it
	// Person is who signed in with single sign-on, also if the session has assumed further roles.
	Person string `json:"person,omitempty"`
	// AccessKeyID is that of the signature.
	AccessKeyID string `json:"access_key_id,omitempty"`
	Service     string `json:"service"` // signing name, such as "route53"
	Action      string `json:"action"`
	// Resources are the ARNs of what the call was about and of what its answer names, as what it has made, and the ids
	// of access keys, which have no ARN.
	Resources []string `json:"resources,omitempty"`
	Region    string   `json:"region"`
	SourceIP  string   `json:"source_ip"`
	// VPCEndpoint is what the call came through, "" for none. SourceIP is then an address of its VPC.
	VPCEndpoint string `json:"vpc_endpoint,omitempty"`
	UserAgent   string `json:"user_agent,omitempty"`
	// InvokedBy is the service principal that made the call, for itself or as Principal, and SourceARN the resource
	// that it acted for. Both are empty for a call from outside.
	InvokedBy string `json:"invoked_by,omitempty"`
	SourceARN string `json:"source_arn,omitempty"`
	// EncryptionContexts belong to a KMS call. The key is CloudTrail's parameter name, such as "encryptionContext".
	EncryptionContexts map[string]map[string]string `json:"encryption_contexts,omitempty"`
	// MFA is true if the caller's session was authenticated with an MFA code.
	MFA bool `json:"mfa_authenticated,omitempty"`
	// ReadOnly is true of a call that changes nothing.
	ReadOnly bool `json:"read_only,omitempty"`
	// Code is the error code that was answered, "" for a call that succeeded.
	Code string `json:"code,omitempty"`
	// Data is true of a call on a resource's contents, such as PutObject.
	Data bool `json:"data,omitempty"`

	// Request and Response are JSON objects in CloudTrail's spelling, without sensitive members. Truncated is true if
	// either was cut to its size limit.
	Request   json.RawMessage `json:"request_parameters,omitempty"`
	Response  json.RawMessage `json:"response_elements,omitempty"`
	Truncated bool            `json:"truncated,omitempty"`

	// SharedID is the same in the events that one call gives to several accounts. The event of a resource's owner has
	// the CallerAccount, which is also its Principal unless that is a service, and the caller's ID as its RequestID.
	SharedID      string `json:"shared_id,omitempty"`
	CallerAccount string `json:"caller_account,omitempty"`
	RequestID     string `json:"request_id,omitempty"`
}

// callerRetry is how long all callers of an account use one share after a write to their own was forbidden.
const callerRetry = 10 * time.Minute

// Log is the audit log of a cloud. It is safe for concurrent use.
type Log struct {
	js  jetstream.JetStream
	log *streamlog.Log
	// shared reports whether shares may be written. It may be nil.
	shared func() bool
	// avoidCallersUntil is when the subjects for calling accounts are tried again, in Unix seconds.
	avoidCallersUntil atomic.Int64
}

// New returns a Log. It does no I/O; the stream is created on first use.
func New(js jetstream.JetStream, size clustersize.Size) *Log {
	return &Log{js: js, log: streamlog.New(js, size, streamlog.Config{
		Stream: Stream, Subject: Subject, MaxAge: keep, InitialBytes: MostBytes, MaxBytes: MostBytes,
		Suffixes: operatorSuffix + " " + foreignSuffix + " .*",
	})}
}

// Open creates the stream if it does not exist.
func (l *Log) Open(ctx context.Context) error { return l.log.Open(ctx) }

// Fit sets the size limit, up to MostBytes, without dropping a stored event.
func (l *Log) Fit(ctx context.Context, bytes int64) error { return l.log.Fit(ctx, bytes) }

// Expire drops old events, as [streamlog.Log.Expire] describes.
func (l *Log) Expire(ctx context.Context, clocksRight func(context.Context) bool) error {
	return l.log.Expire(ctx, clocksRight)
}

// Append stores an event.
func (l *Log) Append(ctx context.Context, e Event) error {
	data, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("auditlog: encode event %s: %w", e.ID, err)
	}
	share := e.Account
	if l.shared != nil && l.shared() {
		share = e.Share()
		if isCallerShare(share) && time.Now().Unix() < l.avoidCallersUntil.Load() {
			share = e.Account + foreignSuffix
		}
		l.pad(share, e.ID, len(data))
	}
	err = l.log.Append(ctx, share, e.ID, data)
	if errors.Is(err, context.DeadlineExceeded) && isCallerShare(share) && l.wasForbidden() {
		// NATS does not respond to a forbidden message, and an earlier release's accounts.conf forbids these subjects.
		l.avoidCallersUntil.Store(time.Now().Add(callerRetry).Unix())
	}
	if errors.Is(err, jetstream.ErrNoStreamResponse) && isCallerShare(share) {
		// The stream of an earlier release has no subjects for callers until the first Trim.
		err = l.log.Append(ctx, e.Account+foreignSuffix, e.ID, data)
	}
	if err != nil {
		return fmt.Errorf("auditlog: append event %s: %w", e.ID, err)
	}
	return nil
}

// wasForbidden tells missing rights from a slow store, after which callers must keep their own shares.
func (l *Log) wasForbidden() bool {
	return errors.Is(l.js.Conn().LastError(), nats.ErrPermissionViolation)
}

func isCallerShare(share string) bool { return strings.Contains(share, ".") }

// Query chooses events. Its zero value chooses all.
type Query struct {
	Account string    // "" for all accounts
	Since   time.Time // by the time of the event's arrival
	// Match is asked for each event; nil takes all.
	Match func(Event) bool
}

// Read yields the events in the order of their arrival, up to those that are there when it is called. An
// error ends it.
func (l *Log) Read(ctx context.Context, q Query) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for m, err := range streamlog.Read[Event](ctx, l.log, streamlog.Query{Account: q.Account, Since: q.Since}) {
			if err != nil {
				yield(Event{}, fmt.Errorf("auditlog: %w", err))
				return
			}
			if (q.Match == nil || q.Match(m.Value)) && !yield(m.Value, nil) {
				return
			}
		}
	}
}
