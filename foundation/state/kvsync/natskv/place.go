package natskv

import (
	"fmt"
	"strings"
)

// place is where a message is in a watch, from the subject that would acknowledge it.
type place struct {
	stream   uint64 // its sequence in the stream
	consumer uint64 // its number in the watch
	written  uint64 // its time in nanoseconds
	pending  uint64 // how many follow
}

// placeOf reads the subject of an acknowledgement. The client library does too, for several times as much, which was a
// sixth of what a follower of a large bucket cost. An earlier server leaves the parts in brackets out:
//
//	$JS.ACK.[<domain>.<account>.]<stream>.<consumer>.<deliveries>.<sequence>.<number>.<time>.<pending>[.<random>]
func placeOf(reply string) (p place, err error) {
	rest, ok := strings.CutPrefix(reply, "$JS.ACK.")
	names := 3
	switch dots := strings.Count(rest, "."); {
	case !ok || dots < 6 || dots == 7:
		return place{}, fmt.Errorf("natskv: a watch received a message without a position: %q", reply)
	case dots > 7:
		names = 5
	}
	for range names {
		rest = rest[strings.IndexByte(rest, '.')+1:]
	}
	for _, number := range [...]*uint64{&p.stream, &p.consumer, &p.written, &p.pending} {
		end := 0
		for ; end < len(rest) && rest[end] != '.'; end++ {
			digit := rest[end] - '0'
			if digit > 9 {
				return place{}, fmt.Errorf("natskv: a watch received a message with a non-numeric position: %q", reply)
			}
			*number = *number*10 + uint64(digit)
		}
		rest = rest[min(end+1, len(rest)):]
	}
	return p, nil
}
