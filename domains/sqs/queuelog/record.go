package queuelog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
)

// opKind is the first byte of an operation in a record. The values are stored, so they never change.
type opKind byte

const (
	opQueue  opKind = 1 // selects the queue of the following operations, and sets its settings
	opPut    opKind = 2 // a new message, or a copy of an old one with all its state
	opUpdate opKind = 3 // a message was received, hidden or moved to the selected queue
	opDelete opKind = 4
	opPurge  opKind = 5 // deletes the messages of the selected queue
	opMemo   opKind = 6
)

var errMalformed = errors.New("malformed record")

// queueKey identifies a queue within a log.
type queueKey struct{ account, id string }

// settings are the parts of a Queue that apply while no call is running. Durations are in milliseconds.
type settings struct {
	revision         uint64
	retention, delay int64
	fifo             bool
}

// progress is what changes in the life of a message. Times are Unix milliseconds.
type progress struct {
	sequence uint64
	sent     int64
	// visibleAt is 0 if the message was never hidden in its queue.
	visibleAt    int64
	firstReceive int64
	receives     uint32
}

// memoKey is a hash of what a memo is about.
type memoKey [16]byte

// op is one change of the state. It states results and not requests, so replaying it needs no decisions.
type op struct {
	kind opKind

	queue    queueKey // opQueue
	settings settings // opQueue

	number   uint64   // opPut, opUpdate, opDelete
	progress progress // opPut, opUpdate
	source   string   // opPut, opUpdate
	group    string   // opPut

	key     memoKey // opMemo
	expires int64   // opMemo

	// data is the body for opPut, and the value for opMemo. It ends the encoded operation.
	data []byte
}

func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// appendTo encodes o at the end of a record.
func (o *op) appendTo(b []byte) []byte {
	b = append(b, byte(o.kind))
	switch o.kind {
	case opQueue:
		var fifo uint64
		if o.settings.fifo {
			fifo = 1
		}
		b = appendText(appendText(b, o.queue.account), o.queue.id)
		b = appendNumbers(b, o.settings.revision, uint64(o.settings.retention), uint64(o.settings.delay), fifo)
	case opPut, opUpdate:
		p := o.progress
		b = appendNumbers(b, o.number, p.sequence-o.number, uint64(p.sent), uint64(p.visibleAt))
		b = appendNumbers(b, uint64(p.firstReceive), uint64(p.receives))
		b = appendText(b, o.source)
		if o.kind == opPut {
			b = appendText(appendText(b, o.group), o.data)
		}
	case opDelete:
		b = appendNumbers(b, o.number)
	case opMemo:
		b = appendText(appendNumbers(append(b, o.key[:]...), uint64(o.expires)), o.data)
	}
	return b
}

// decoder reads what the append functions wrote. After the first error it returns zero values.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) take(size uint64) []byte {
	if size > uint64(len(d.rest)) {
		d.failed = true
		return nil
	}
	taken := d.rest[:size:size]
	d.rest = d.rest[size:]
	return taken
}

func (d *decoder) bytes() []byte { return d.take(d.number()) }

func (d *decoder) op() (o op) {
	o.kind = opKind(d.take(1)[0])
	switch o.kind {
	case opQueue:
		o.queue.account = string(d.bytes())
		o.queue.id = string(d.bytes())
		o.settings.revision = d.number()
		o.settings.retention = int64(d.number())
		o.settings.delay = int64(d.number())
		o.settings.fifo = d.number() == 1
	case opPut, opUpdate:
		o.number = d.number()
		o.progress.sequence = o.number + d.number()
		o.progress.sent = int64(d.number())
		o.progress.visibleAt = int64(d.number())
		o.progress.firstReceive = int64(d.number())
		o.progress.receives = uint32(d.number())
		o.source = string(d.bytes())
		if o.kind == opPut {
			o.group = string(d.bytes())
			o.data = d.bytes()
		}
	case opDelete:
		o.number = d.number()
	case opPurge:
	case opMemo:
		copy(o.key[:], d.take(uint64(len(o.key))))
		o.expires = int64(d.number())
		o.data = d.bytes()
	default:
		d.failed = true
	}
	return o
}

// storedOp is an operation with the offset at which it ends in its record.
type storedOp struct {
	op
	end int
}

// decodeOps yields the operations of a record. Their data points into the record.
func decodeOps(record []byte) iter.Seq2[storedOp, error] {
	return func(yield func(storedOp, error) bool) {
		d := decoder{rest: record}
		for len(d.rest) > 0 {
			start := len(record) - len(d.rest)
			o := d.op()
			if d.failed {
				yield(storedOp{}, fmt.Errorf("%w: operation %d at offset %d", errMalformed, o.kind, start))
				return
			}
			if !yield(storedOp{o, len(record) - len(d.rest)}, nil) {
				return
			}
		}
	}
}

// encodeBody returns the part of a message that stays in the log and is not kept in memory.
func encodeBody(m Outgoing) []byte {
	b := make([]byte, 0, len(m.Group)+len(m.DedupID)+len(m.Payload)+4)
	return append(appendText(appendText(b, m.Group), m.DedupID), m.Payload...)
}

// decodeBody copies a body into m.
func decodeBody(body []byte, m *Message) error {
	d := decoder{rest: body}
	m.Group = string(d.bytes())
	m.DedupID = string(d.bytes())
	m.Payload = append([]byte(nil), d.rest...)
	if d.failed {
		return errMalformed
	}
	return nil
}

// draft is a record that is not in the log yet.
type draft struct {
	number uint64
	data   []byte
}
