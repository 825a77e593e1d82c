package logsapi

import (
	"strconv"
	"strings"
)

// Split returns the batch in one or more parts that PutLogEvents' limits of size allow, with its messages cleaned.
func (b Batch) Split() []Batch {
	parts, size := []Batch{{Target: b.Target, ID: b.ID, KeptAtQuota: b.KeptAtQuota}}, 0
	for _, e := range b.Events {
		e.Message = strings.ToValidUTF8(e.Message, "\uFFFD")
		if len(e.Message) > MaxMessage {
			e.Message = strings.ToValidUTF8(e.Message[:MaxMessage], "")
		}
		if e.Message == "" {
			continue
		}
		cost := len(e.Message) + EventOverhead
		if size+cost > partBytes || len(parts[len(parts)-1].Events) == MaxBatchEvents {
			next := Batch{Target: b.Target, KeptAtQuota: b.KeptAtQuota}
			if b.ID != "" {
				next.ID = b.ID + "+" + strconv.Itoa(len(parts))
			}
			parts, size = append(parts, next), 0
		}
		last := &parts[len(parts)-1]
		last.Events, size = append(last.Events, e), size+cost
	}
	return parts
}
