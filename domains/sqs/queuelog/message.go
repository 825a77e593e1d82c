package queuelog

import "unique"

// place says which heap has a message.
type place uint8

const (
	placeVisible place = iota
	placeDelayed
	placeInFlight
)

// location is where the body of a message is in the log.
type location struct {
	record       uint64
	offset, size uint32
}

// message is the part of a message that is kept in memory. There can be millions, so it fits into 80 bytes.
type message struct {
	number uint64
	// See progress for the times.
	sent, visibleAt, firstReceive int64
	body                          location
	group                         *group
	moved                         *deadLetter // nil unless the message came from another queue
	slot, ageSlot                 int32
	receives                      uint32
	place                         place
}

// deadLetter is what a message gains when it moves to a dead-letter queue.
type deadLetter struct {
	sequence uint64
	source   unique.Handle[string]
}

func (m *message) queue() *queue { return m.group.queue }

// sequence returns the position of the message in its queue.
func (m *message) sequence() uint64 {
	if m.moved != nil {
		return m.moved.sequence
	}
	return m.number
}

func (m *message) sourceName() string {
	if m.moved != nil {
		return m.moved.source.Value()
	}
	return ""
}

func (m *message) progress() progress {
	return progress{
		sequence:     m.sequence(),
		sent:         m.sent,
		visibleAt:    m.visibleAt,
		firstReceive: m.firstReceive,
		receives:     m.receives,
	}
}

// assign takes the state of a message from an opPut or opUpdate.
func (m *message) assign(o *op) {
	m.sent = o.progress.sent
	m.visibleAt = o.progress.visibleAt
	m.firstReceive = o.progress.firstReceive
	m.receives = o.progress.receives
	if o.progress.sequence != m.sequence() {
		m.moved = &deadLetter{sequence: o.progress.sequence, source: unique.Make(o.source)}
	}
}

// hiddenUntil returns when the message becomes visible.
func (m *message) hiddenUntil() int64 {
	if m.receives == 0 && m.queue().delay > 0 {
		return m.sent + m.queue().delay
	}
	return m.visibleAt
}
