package upgradecheck

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/runtime/origin"
)

func TestFormatsPage_ListsEveryFormat(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/storage-formats.md")
	require.NoError(t, err)
	listed := func(text string) (features []formats.Feature) {
		for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` ").FindAllStringSubmatch(text, -1) {
			features = append(features, formats.Feature(row[1]))
		}
		return features
	}
	assert.ElementsMatch(t, formats.Supported(), listed(string(page)))
	_, oldest, _ := strings.Cut(string(page), "## Added in 0.3")
	assert.ElementsMatch(t, formats.IntroducedBy(compat.Release8aa7bf09), listed(oldest))
}

func TestCompatPage_ListsEveryBehavior(t *testing.T) {
	page, err := os.ReadFile("../../docs/ops/compat.md")
	require.NoError(t, err)
	var want []string
	for _, behavior := range compat.Behaviors() {
		var versions []string
		for _, release := range behavior.Releases {
			versions = append(versions, origin.Version(release))
		}
		want = append(want, fmt.Sprintf("| `%s` | %s", behavior.Name, strings.Join(versions, ", ")))
	}
	rows := regexp.MustCompile("(?m)^\\| `[^`]+` \\| [0-9., ]+[0-9]").FindAllString(string(page), -1)
	assert.ElementsMatch(t, want, rows)
}
