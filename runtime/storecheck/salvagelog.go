package storecheck

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"time"
)

const tombstoneSize = prefixSize + checksumSize

// findGaps reports the logs that verify as intact but lack records, as after the loss of a file, if a salvage helps. It
// leaves a cluster's replicas alone, whose gaps may only await Raft's replay or a trim.
func (s Store) findGaps(opts SalvageOptions, known []Report) (gaps []Report, _ error) {
	if s.Clustered {
		return nil, nil
	}
	streams, err := s.streams()
	if err != nil {
		return nil, err
	}
	for _, stream := range streams {
		if slices.ContainsFunc(known, func(r Report) bool { return r.Stream == stream }) {
			continue
		}
		log, err := s.newLogRewriter(stream, opts)
		if err == nil && log != nil {
			err = s.eachBlock(stream, func(b *block) { log.rewrite(b) })
		}
		if err != nil {
			return nil, err
		}
		if log != nil && log.missing > 0 {
			gaps = append(gaps, Report{
				Stream: stream, State: Damaged, Detail: fmt.Sprintf("%d of its records are missing", log.missing),
				Found: time.Now().UTC(), LastSeq: log.previous, Path: s.streamDir(stream),
			})
		}
	}
	return gaps, nil
}

func (s Store) eachBlock(stream string, visit func(*block)) error {
	indexes, err := s.blocks(stream)
	if err != nil {
		return err
	}
	for _, index := range indexes {
		b, _, err := s.scanBlock(stream, index, tolerateNothing)
		if err != nil {
			return err
		}
		visit(b)
	}
	return nil
}

// parts yields the valid records of a block with a nil span, and each bad span with its bytes.
func (b *block) parts() iter.Seq2[[]byte, *span] {
	return func(yield func([]byte, *span) bool) {
		bad := b.bad
		for at := 0; at < len(b.data); {
			var damage *span
			end := at + b.claimedLength(at)
			if len(bad) > 0 && bad[0].from == at {
				damage, end = &bad[0], bad[0].to
				bad = bad[1:]
			}
			if !yield(b.data[at:end], damage) {
				return
			}
			at = end
		}
	}
}

// logRewriter salvages the blocks of a log in order, and fills its gaps if it has a placeholder.
type logRewriter struct {
	subject, placeholder string
	// crashed says that a torn write at the end is no loss: it was not acknowledged, or Raft replays it.
	crashed bool
	// trimmed is the last stored record that has a tombstone. An earlier record whose tombstone is damaged would
	// return, with a gap behind it.
	trimmed uint64
	// lastDeleted can be higher: the server also marks an end that it has lost, and the gaps that it has copied.
	lastDeleted uint64
	blocksLeft  int
	// previous is the sequence of the last record so far, or 0. lost counts the damaged ones after it.
	previous, lost uint64
	// missing counts the records that get a placeholder, or are cut off the end.
	missing uint64
}

// newLogRewriter returns nil if the stream is no log, or cannot be rewritten as one.
func (s Store) newLogRewriter(stream string, opts SalvageOptions) (*logRewriter, error) {
	placeholder, isLog := opts.placeholder(stream)
	if !isLog {
		return nil, nil
	}
	w := &logRewriter{placeholder: placeholder, crashed: s.closedSizes(stream) == nil}
	var stored [][2]uint64 // ranges of sequences
	err := s.eachBlock(stream, func(b *block) {
		w.blocksLeft++
		for record, damage := range b.parts() {
			if damage != nil {
				continue
			}
			if w.subject == "" && sequenceOf(record)&sequenceFlags == 0 {
				w.subject = subjectOf(record)
			}
			sequence := sequenceOf(record) &^ sequenceFlags
			switch last := len(stored) - 1; {
			case sequenceOf(record)&sequenceFlags != 0:
				w.lastDeleted = max(w.lastDeleted, sequence)
				if slices.ContainsFunc(stored, func(r [2]uint64) bool { return r[0] <= sequence && sequence <= r[1] }) {
					w.trimmed = max(w.trimmed, sequence)
				}
			case last >= 0 && stored[last][1]+1 == sequence:
				stored[last][1] = sequence
			default:
				stored = append(stored, [2]uint64{sequence, sequence})
			}
		}
	})
	// The records come first, because damage in the configuration can go unnoticed.
	if subjects := readConfig(s.streamDir(stream)).Subjects; w.subject == "" && len(subjects) == 1 {
		w.subject = subjects[0]
	}
	// Without its tombstones, a log that has no record left would look like a new one.
	staysEmpty := placeholder == "" && (len(stored) == 0 || stored[len(stored)-1][1] <= w.trimmed)
	if err != nil || w.subject == "" || staysEmpty {
		return nil, err
	}
	return w, nil
}

func sequenceOf(record []byte) uint64 { return binary.LittleEndian.Uint64(record[4:]) }

// subjectOf returns the subject of a valid record.
func subjectOf(record []byte) string {
	return string(record[prefixSize:][:binary.LittleEndian.Uint16(record[20:])])
}

// rewrite returns the new content of the next block.
func (w *logRewriter) rewrite(b *block) (kept []byte) {
	for part, damage := range b.parts() {
		switch {
		case damage != nil:
			if !damage.torn || !w.crashed {
				w.lost += w.countRecords(part)
			}
		case sequenceOf(part)&sequenceFlags != 0:
			if sequenceOf(part)&^sequenceFlags <= w.trimmed { // a later one would hide a placeholder
				kept = append(kept, part...)
			}
		case sequenceOf(part) <= w.trimmed:
			w.lost = 0
		default:
			if w.previous > 0 && w.placeholder != "" {
				kept = w.fill(b, kept, sequenceOf(part)-1, binary.LittleEndian.Uint64(part[12:]))
			}
			kept = append(kept, part...)
			w.previous, w.lost = sequenceOf(part), 0
		}
	}
	if w.blocksLeft--; w.blocksLeft > 0 || max(w.previous, w.lastDeleted) == 0 {
		return kept
	}
	if w.placeholder == "" {
		w.missing = w.lastDeleted - min(w.previous, w.lastDeleted)
		return kept
	}
	// Writers name the record that they follow, so the log must keep its end, and cannot be left with tombstones only.
	if w.previous == 0 {
		w.previous, w.lost = w.lastDeleted, max(w.lost, 1)
	}
	return w.fill(b, kept, max(w.previous+w.lost, w.lastDeleted), uint64(time.Now().UnixNano()))
}

// countRecords returns how many records a damaged span had at least, other than tombstones.
func (w *logRewriter) countRecords(damaged []byte) uint64 {
	count := uint64(bytes.Count(damaged, []byte(w.subject)))
	if count == 0 && len(damaged)%tombstoneSize != 0 {
		return 1
	}
	return count
}

// fill appends placeholders up to a sequence to the content of a block.
func (w *logRewriter) fill(b *block, data []byte, upTo, stored uint64) []byte {
	for ; w.previous < upTo; w.previous++ {
		start := len(data)
		data = binary.LittleEndian.AppendUint32(data, uint32(prefixSize+len(w.subject)+len(w.placeholder)+checksumSize))
		data = binary.LittleEndian.AppendUint64(data, w.previous+1)
		data = binary.LittleEndian.AppendUint64(data, stored)
		data = binary.LittleEndian.AppendUint16(data, uint16(len(w.subject)))
		data = append(append(data, w.subject...), w.placeholder...)
		b.hash.Reset()
		b.hash.Write(data[start+4 : start+20])
		b.hash.Write(data[start+prefixSize:])
		data = b.hash.Sum(data)
		w.missing++
	}
	return data
}
