package records

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// outboxToken is the second token of a slot's key, "<account>.outbox.<number>". No kind may have this name.
	outboxToken = "outbox"
	slotVersion = 1
)

// slotValue is the stored form of a slot.
type slotValue struct {
	Version int `json:"version"`
	// Writer identifies the Records that committed the change, which relays the events without delay.
	Writer string            `json:"writer"`
	Events []json.RawMessage `json:"events"`
}

// slot holds events that are committed and may not have been published.
type slot struct {
	account string
	key     string
	rev     uint64
	written time.Time // by the server's clock
	due     time.Time // when this process relays the slot
	events  []events.Envelope
	err     error // why the slot cannot be decoded
}

// slotTable has the occupied slots by account and key.
type slotTable map[string]map[string]slot

// outbox is this process's copy of the occupied slots of a bucket. A change takes the lowest free slot of its account,
// so the number of keys, delete markers included, never exceeds the account's largest backlog.
type outbox struct {
	writer string
	wake   chan struct{}

	mu sync.Mutex
	// Everything below is protected by mu.
	slots slotTable
	fresh slotTable // replaces slots once a restarted trail is complete; otherwise nil
}

func newOutbox() *outbox {
	return &outbox{writer: rand.Text()[:12], wake: make(chan struct{}, 1), slots: slotTable{}}
}

// restart begins a new copy.
func (o *outbox) restart() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.fresh = slotTable{}
}

// complete replaces the previous copy with the new one.
func (o *outbox) complete() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.slots, o.fresh = o.fresh, nil
	o.signal()
}

func (o *outbox) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// apply records a write or delete of a slot.
func (o *outbox) apply(account string, e kvstore.Entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	table := o.slots
	if o.fresh != nil {
		table = o.fresh
	}
	if e.Deleted {
		delete(table[account], e.Key)
		if len(table[account]) == 0 {
			delete(table, account)
		}
		return
	}
	if table[account] == nil {
		table[account] = map[string]slot{}
	}
	table[account][e.Key] = o.decode(account, e)
	o.signal()
}

func (o *outbox) decode(account string, e kvstore.Entry) slot {
	s := slot{account: account, key: e.Key, rev: e.WriteRev(), written: e.Created, due: time.Now()}
	var value struct {
		slotValue
		Events []events.Envelope `json:"events"` // decoded in the same pass
	}
	s.err = json.Unmarshal(e.Value, &value)
	if s.err == nil && value.Version > slotVersion {
		s.err = fmt.Errorf("%w: version %d", kvstore.ErrNewerVersion, value.Version)
	}
	s.events = value.Events
	for _, event := range s.events {
		if s.err == nil && event.Account != account {
			s.err = fmt.Errorf("event of account %q", event.Account)
		}
	}
	if value.Writer != o.writer {
		s.due = s.due.Add(takeoverDelay)
	}
	return s
}

// freed reports whether a slot has been freed since it was read.
func (o *outbox) freed(s slot) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.slots[s.account][s.key].rev != s.rev
}

// nextFree returns the key of an account's first free slot whose number is at least from, and the number after it.
func (o *outbox) nextFree(account string, from int) (key string, next int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for number := from; ; number++ {
		key := Key(account, outboxToken, strconv.Itoa(number))
		if _, occupied := o.slots[account][key]; !occupied {
			return key, number + 1
		}
	}
}

// pending returns the occupied slots of each account, in the order of their changes.
func (o *outbox) pending() map[string][]slot {
	o.mu.Lock()
	defer o.mu.Unlock()
	pending := map[string][]slot{}
	for account, slots := range o.slots {
		pending[account] = slices.SortedFunc(maps.Values(slots), func(a, b slot) int {
			return cmp.Compare(a.rev, b.rev)
		})
	}
	return pending
}

// Backlog describes the events of an account that are committed but not yet published.
type Backlog struct {
	Account string
	Events  int
	// Since is when the oldest of them was committed.
	Since time.Time
}

// EventBacklog returns the accounts that have unpublished events, as far as this process knows. It does no I/O.
func (r *Records) EventBacklog() []Backlog {
	var all []Backlog
	pending := r.outbox.pending()
	for _, account := range slices.Sorted(maps.Keys(pending)) {
		backlog := Backlog{Account: account, Since: pending[account][0].written}
		for _, s := range pending[account] {
			backlog.Events += len(s.events)
		}
		all = append(all, backlog)
	}
	return all
}
