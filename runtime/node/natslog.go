package node

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/pki"
)

// HandshakeError is in what Refused is told of a certificate that is not good.
const HandshakeError = " handshake error: "

// The server warns of much that passes by itself while servers start, stop and find each other. An operator hears of such a thing,
// once, when it goes on for goesOn; after a silence of over it has passed.
const (
	goesOn = 30 * time.Second
	over   = 2 * time.Minute
)

// passing has parts of what the server says of such things, and what they mean when they go on: "" is nothing to anybody.
var passing = []struct{ sign, means string }{
	{"Error trying to connect to route", unreachable},
	{"Waiting for routing to be established", unreachable},
	{"Error flushing: write tcp", unreachable},
	{"has not established contact with a meta leader", leaderless},
	{"is not current with the meta leader", leaderless},
	{"has NO quorum", leaderless},
	{"' is not current: ", incomplete},
	{"Catchup for stream", incomplete},
	{"alling behind in health check", incomplete},
	{"no longer falling behind", ""},
	{"Stream state outdated", ""},                           // after the process was killed
	{"Recovering stream state from index errored", ""},      // the same
	{"TTL state is outdated", ""},                           // the same
	{"Stream state encountered internal inconsistency", ""}, // a stream's first sequence has moved
	{"Metalayer blocking snapshot", ""},
	{"of solicited routes will not be verified", ""}, // pki.Identity.Mesh verifies them
}

// interruptedHandshake matches a handshake whose connection was closed, as by a port probe or a server that stops.
var interruptedHandshake = regexp.MustCompile(
	HandshakeError + `.*(EOF|connection reset by peer|broken pipe|use of closed network connection)`)

const (
	unreachable = "the NATS server of another node cannot be reached"
	leaderless  = "the NATS servers have no leader: usually half or more of the nodes are down"
	incomplete  = "this node's copies of the cloud's state are incomplete: see spinifex bucket audit"
)

// trouble is something that may pass.
type trouble struct {
	since, last time.Time
	told        bool
}

// serverLog passes the server's warnings and errors on. The server reports a start that failed only
// by Fatalf, which must not end the process here: it is kept for StartNATS.
type serverLog struct {
	log     *slog.Logger
	refused func(string)
	// warned gets the text of every warning; nil is fine.
	warned func(string)

	mu      sync.Mutex
	started bool
	failure error // the first one before started
	// troubles are those of passing, by what they mean.
	troubles map[string]trouble
}

// passes reports whether a text is one of passing, and warns when that goes on.
func (l *serverLog) passes(text string) bool {
	i := slices.IndexFunc(passing, func(p struct{ sign, means string }) bool { return strings.Contains(text, p.sign) })
	if i < 0 {
		return false
	}
	l.log.Debug("NATS server notice", "text", text)
	if means := passing[i].means; means != "" && l.goesOn(means, time.Now()) {
		l.log.Warn(means, "text", text)
	}
	return true
}

// goesOn notes a trouble, and reports whether it is time to tell of it.
func (l *serverLog) goesOn(means string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, ok := l.troubles[means]
	if !ok || now.Sub(t.last) > over {
		t = trouble{since: now}
	}
	tell := !t.told && now.Sub(t.since) >= goesOn
	t.last, t.told = now, t.told || tell
	if l.troubles == nil {
		l.troubles = map[string]trouble{}
	}
	l.troubles[means] = t
	return tell
}

// fatal returns why the start failed.
func (l *serverLog) fatal() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failure
}

func (l *serverLog) setStarted() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.started = true
}

func (l *serverLog) Noticef(format string, v ...any) { l.debug(format, v) }
func (l *serverLog) Debugf(format string, v ...any)  { l.debug(format, v) }
func (l *serverLog) Tracef(format string, v ...any)  { l.debug(format, v) }

func (l *serverLog) debug(format string, v []any) {
	l.log.Debug("NATS server notice", "text", fmt.Sprintf(format, v...))
}

func (l *serverLog) Warnf(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	if l.warned != nil {
		l.warned(text)
	}
	if !l.passes(text) {
		l.log.Warn("NATS server warning", "text", text)
	}
}

func (l *serverLog) Errorf(format string, v ...any) {
	text := fmt.Sprintf(format, v...)
	if refusal(text) {
		l.log.Warn("NATS client refused", "text", text)
		if l.refused != nil {
			l.refused(text)
		}
		return
	}
	if interruptedHandshake.MatchString(text) {
		l.debug(format, v)
		return
	}
	if !l.passes(text) {
		l.log.Error("NATS server error", "text", text)
	}
}

// refusal reports whether the server says that it has refused a client or another server. It has no other way to tell. A
// handshake that fails without a certificate is some port scanner's.
func refusal(text string) bool {
	signs := []string{" Violation - ", server.ErrAuthentication.Error()}
	if strings.Contains(text, HandshakeError) {
		signs = pki.BadCertificate()
	}
	return slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(text, sign) })
}

func (l *serverLog) Fatalf(format string, v ...any) {
	err := fmt.Errorf(format, v...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.started && l.failure == nil {
		l.failure = err // StartNATS returns it
		return
	}
	l.log.Error("NATS server failed", "error", err)
}
