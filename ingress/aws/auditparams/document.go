package auditparams

import (
	"bytes"
	"encoding/json"
	"strings"
)

// document appends a text that may be a policy, as an object if inline is true and all of it fits.
func (w *writer) document(s string, inline bool) {
	room := w.limit - len(w.out)
	// IAM's limits ignore white space, so it could push a policy's statements out of the event.
	if inline || len(s) > room/len(`\u0009`) {
		var compact bytes.Buffer
		if json.Compact(&compact, []byte(strings.TrimPrefix(s, "\ufeff"))) == nil {
			s = compact.String()
		}
	}
	var object map[string]any
	if inline && len(s) <= room && json.Unmarshal([]byte(s), &object) == nil && depthOf(object) <= maxDepth {
		if encoded, err := json.Marshal(object); err == nil && len(encoded) <= room {
			w.out = append(w.out, encoded...)
			return
		}
	}
	w.text(s, w.limit)
}

// depthOf returns the nesting of decoded JSON. One deep record would make a whole log file unreadable to many parsers.
func depthOf(value any) (depth int) {
	switch value := value.(type) {
	case map[string]any:
		for _, child := range value {
			depth = max(depth, depthOf(child))
		}
	case []any:
		for _, child := range value {
			depth = max(depth, depthOf(child))
		}
	}
	return depth + 1
}
