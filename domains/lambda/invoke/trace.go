package invoke

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const maxTraceID = 1024

// traceID returns a caller's X-Amzn-Trace-Id if it fits into a header, and otherwise a new one that is not sampled.
// AWS gives every invocation one, also without tracing, and the X-Ray SDKs fail without it.
func traceID(given string) string {
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if given != "" && len(given) <= maxTraceID && !strings.ContainsFunc(given, unprintable) {
		return given
	}
	const form = "Root=1-%08x-%08x%016x;Parent=%016x;Sampled=0"
	return fmt.Sprintf(form, time.Now().Unix(), rand.Uint32(), rand.Uint64(), rand.Uint64())
}
