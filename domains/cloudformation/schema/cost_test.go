package schema

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestValidate_LongKeyAboveLongList(t *testing.T) {
	queue := Lookup("AWS::SQS::Queue")
	properties := map[string]any{"RedrivePolicy": map[string]any{strings.Repeat("k", 100_000): make([]any, 5000)}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.Len(t, queue.Validate(properties), 1, "the key is extraneous")
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(20<<20))
}
