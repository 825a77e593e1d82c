package faults

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// history is what the clients of one queue saw. Its times are ticks of one counter, so they are totally ordered.
type history struct {
	fifo bool
	// sends has each body once. A group's bodies are in the order of sending, each after its predecessor's
	// acknowledgement. A FIFO body is also its deduplication ID, and is sent again only within the window.
	sends    []send
	receives []receive
	deletes  []deletion
}

type send struct {
	body, group string
	acked       bool
}

type message struct{ body, id string }

// receive is a call that returned messages.
type receive struct {
	start, end int64
	messages   []message
}

// deletion is an attempt to delete a message. One without an acknowledgement may take effect at any later time.
type deletion struct {
	message
	start, end int64
	acked      bool
}

// violations returns what the history shows to be broken. The queue must have been drained.
func (h *history) violations() []string {
	found := slices.Concat(h.lost(), h.resurrected(), h.duplicated())
	if h.fifo {
		found = append(found, h.reordered()...)
	}
	return found
}

// firstDeletes returns when a client first tried to delete each body.
func (h *history) firstDeletes() map[string]int64 {
	first := map[string]int64{}
	for _, d := range h.deletes {
		if earlier, seen := first[d.body]; !seen || d.start < earlier {
			first[d.body] = d.start
		}
	}
	return first
}

// lost finds acknowledged messages that no client tried to delete. One that was delivered and then vanished counts too.
func (h *history) lost() (found []string) {
	deleted := h.firstDeletes()
	for _, s := range h.sends {
		if _, ok := deleted[s.body]; s.acked && !ok {
			found = append(found, "lost: "+s.body)
		}
	}
	return found
}

// resurrected finds messages returned by a receive that began after their deletion was acknowledged.
func (h *history) resurrected() (found []string) {
	gone := map[string]int64{}
	for _, d := range h.deletes {
		if earlier, seen := gone[d.id]; d.acked && (!seen || d.end < earlier) {
			gone[d.id] = d.end
		}
	}
	for _, r := range h.receives {
		for _, m := range r.messages {
			if at, deleted := gone[m.id]; deleted && at < r.start {
				found = append(found, "delivered after its deletion: "+m.body)
			}
		}
	}
	return found
}

// duplicated finds bodies that the queue stored twice, or that nobody sent.
func (h *history) duplicated() (found []string) {
	ids := map[string]string{}
	for _, s := range h.sends {
		ids[s.body] = ""
	}
	for _, r := range h.receives {
		for _, m := range r.messages {
			switch id, sent := ids[m.body]; {
			case !sent:
				found = append(found, "never sent: "+m.body)
			case id == "":
				ids[m.body] = m.id
			case id != m.id:
				found = append(found, "stored twice: "+m.body)
			}
		}
	}
	return found
}

// reordered finds messages that overtook their group's previous one. That one must come earlier in the same response,
// or a client must have begun to delete it.
func (h *history) reordered() (found []string) {
	previous := map[string]string{}
	last := map[string]string{}
	for _, s := range h.sends {
		previous[s.body] = last[s.group]
		last[s.group] = s.body
	}
	deleted := h.firstDeletes()
	for _, r := range h.receives {
		before := map[string]bool{"": true}
		for _, m := range r.messages {
			predecessor := previous[m.body]
			at, tried := deleted[predecessor]
			if !before[predecessor] && (!tried || at > r.end) {
				found = append(found, fmt.Sprintf("out of order: %s before %s", m.body, predecessor))
			}
			before[m.body] = true
		}
	}
	return found
}

// goodHistory has a redelivery, a delete with an unknown outcome, and a send that had no effect.
func goodHistory() *history {
	a1, a2, b1 := message{"a1", "1"}, message{"a2", "2"}, message{"b1", "3"}
	return &history{
		fifo:  true,
		sends: []send{{"a1", "a", true}, {"b1", "b", true}, {"a2", "a", true}, {"b2", "b", false}},
		receives: []receive{
			{10, 11, []message{a1, a2}},
			{20, 21, []message{b1, a1, a2}},
			{30, 31, []message{a2}},
		},
		deletes: []deletion{
			{a1, 12, 13, false},
			{b1, 22, 23, true},
			{a1, 24, 25, true},
			{a2, 32, 33, true},
		},
	}
}

func TestChecker(t *testing.T) {
	delivers := func(start, end int64, messages ...message) func(*history) {
		return func(h *history) { h.receives = append(h.receives, receive{start, end, messages}) }
	}
	for name, c := range map[string]struct {
		change func(*history)
		want   []string
	}{
		"good":                      {func(*history) {}, nil},
		"a receive during a delete": {delivers(29, 40, message{"a2", "2"}), nil},
		"never delivered":           {func(h *history) { h.sends[3].acked = true }, []string{"lost: b2"}},
		"vanished in flight":        {func(h *history) { h.deletes = h.deletes[:3] }, []string{"lost: a2"}},
		"delivered after the delete": {
			delivers(40, 41, message{"b1", "3"}), []string{"delivered after its deletion: b1"},
		},
		"a duplicate":       {delivers(40, 41, message{"b1", "4"}), []string{"stored twice: b1"}},
		"a foreign message": {delivers(40, 41, message{"c1", "4"}), []string{"never sent: c1"}},
		"overtaking":        {delivers(5, 6, message{"a2", "2"}), []string{"out of order: a2 before a1"}},
		"swapped in a response": {
			func(h *history) { slices.Reverse(h.receives[0].messages) }, []string{"out of order: a2 before a1"},
		},
		"a standard queue has no order": {
			func(h *history) {
				h.fifo = false
				slices.Reverse(h.receives[0].messages)
			}, nil,
		},
	} {
		h := goodHistory()
		c.change(h)
		assert.Equal(t, c.want, h.violations(), name)
	}
}
