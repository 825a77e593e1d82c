package template

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExpand_BoundedCost(t *testing.T) {
	const resource = "\nTransform: AWS::LanguageExtensions\nResources:\n  A:\n    Type: T\n    Metadata:\n      V: "
	list := func(item string, count int) string { return "[" + strings.Repeat(item+", ", count) + "x]" }
	escapes := `!Join ["` + strings.Repeat(`\x01`, 10_000) + `", ` + list("x", 2000) + "]"
	for name, test := range map[string]struct{ source, message string }{
		"copies of small objects": {
			"Mappings: {M: {a: {b: " + list("{k: {k: {k: v}}}", 1000) + "}}}" +
				resource + list("!FindInMap [M, a, b]", 500),
			"too much data",
		},
		"escapes in a function": {resource + "!ToJsonString [" + escapes + "]", "too much data"},
		"escapes in the result": {resource + escapes, "may not exceed"},
		"failing condition": {
			"Conditions: {C: !Equals [x, {a: !Select [1, [x]]" + numbered(3000, ", k%d: v") + "}]}" +
				resource + list("!If [C, a, b]", 2000),
			"",
		},
		"long loop identifier": {
			resource + `{"Fn::ForEach::L": [` + strings.Repeat("i", 100_000) + ", " + list("x", 1000) + ", {}]}",
			"too much data",
		},
	} {
		t.Run(name, func(t *testing.T) {
			parsed := parse(t, test.source)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := parsed.Expand(Environment{})
			runtime.ReadMemStats(&after)
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(128<<20))
			if test.message == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, test.message)
			}
		})
	}
}
