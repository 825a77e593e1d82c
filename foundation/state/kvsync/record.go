package kvsync

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// maxRecord bounds a stored record in bytes.
const maxRecord = 512

// The reasons that a record is written with; brokenReason is followed by the operator's words.
const (
	transferredReason = "transferred"
	brokenReason      = "broken: "
)

// record is the stored value.
type record struct {
	Holder string `json:"holder"`
	// Generation is 0 in an acquiring write, which cannot know its own revision: the reader takes the
	// entry's.
	Generation  uint64 `json:"generation"`
	Incarnation string `json:"incarnation,omitempty"`
	Nonce       string `json:"nonce,omitempty"`
	TTLMillis   int64  `json:"ttl_ms,omitempty"`
	Reason      string `json:"reason,omitempty"`
	// Session is the key of the session that keeps a group's member.
	Session string `json:"session,omitempty"`
	// Released is set in an acquiring write over a record that a notice has released: it did not expire.
	Released bool `json:"released,omitempty"`
}

var errUndecodable = errors.New("record cannot be decoded")

// encode is json.Marshal, written out for the records that need no escaping: every write of a lease
// pays for it.
func (r record) encode() ([]byte, error) {
	b, plain := r.append(make([]byte, 0, maxRecord/2))
	if !plain {
		var err error
		if b, err = json.Marshal(r); err != nil {
			return nil, fmt.Errorf("encode record: %w", err)
		}
	}
	if len(b) > maxRecord {
		return nil, fmt.Errorf("record of %d bytes: at most %d are allowed, use a shorter holder or reason", len(b), maxRecord)
	}
	return b, nil
}

// append appends the encoding to b, and reports whether it could: no text needs an escape.
func (r record) append(b []byte) (_ []byte, plain bool) {
	plain = true
	text := func(name, value string) {
		plain = plain && isPlain(value)
		b = append(append(b, name...), value...)
		b = append(b, '"')
	}
	text(`{"holder":"`, r.Holder)
	b = strconv.AppendUint(append(b, `,"generation":`...), r.Generation, 10)
	if r.Incarnation != "" {
		text(`,"incarnation":"`, r.Incarnation)
	}
	if r.Nonce != "" {
		text(`,"nonce":"`, r.Nonce)
	}
	if r.TTLMillis != 0 {
		b = strconv.AppendInt(append(b, `,"ttl_ms":`...), r.TTLMillis, 10)
	}
	if r.Reason != "" {
		text(`,"reason":"`, r.Reason)
	}
	if r.Session != "" {
		text(`,"session":"`, r.Session)
	}
	if r.Released {
		b = append(b, `,"released":true`...)
	}
	return append(b, '}'), plain
}

// isPlain reports whether a text stands in JSON, as json.Marshal writes it, as it is.
func isPlain(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case c < ' ', c > '~', c == '"', c == '\\', c == '<', c == '>', c == '&':
			return false
		}
	}
	return true
}

// decodeRecord reads a value. Members that it does not know are ignored.
func decodeRecord(value []byte) (record, error) {
	var r record
	if err := json.Unmarshal(value, &r); err != nil {
		return record{}, fmt.Errorf("%w: %v", errUndecodable, err) //nolint:errorlint // the JSON error is text only
	}
	if r.Holder == "" {
		return record{}, fmt.Errorf("%w: it has no holder", errUndecodable)
	}
	return r, nil
}

// token is who the record, found at rev, says the holder is.
func (r record) token(rev uint64) Token {
	if r.Generation == 0 {
		return Token{Holder: r.Holder, Generation: rev}
	}
	return Token{Holder: r.Holder, Generation: r.Generation}
}

func (r record) ttl() time.Duration {
	const longest = 1000 * time.Hour // a corrupt or hostile record must not block a key for ever
	if r.TTLMillis <= 0 {
		return 0
	}
	if r.TTLMillis > longest.Milliseconds() {
		return longest
	}
	return time.Duration(r.TTLMillis) * time.Millisecond
}

func (r record) transferred() bool { return r.Reason == transferredReason }
func (r record) broken() bool      { return strings.HasPrefix(r.Reason, brokenReason) }

// millisUp rounds up, so that a contender never waits less than the holder counts.
func millisUp(d time.Duration) int64 { return int64((d + time.Millisecond - 1) / time.Millisecond) }

// nonce is the memory of a record's nonce.
type nonce [16]byte

// newNonce has 80 random bits.
func newNonce() string { return rand.Text()[:len(nonce{})] }

func nonceOf(s string) (n nonce) {
	copy(n[:], s)
	return n
}

func (n nonce) String() string { return string(n[:]) }
