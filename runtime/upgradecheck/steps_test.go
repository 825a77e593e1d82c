package upgradecheck

//go:generate go test -vet=off -run ^TestSteps_MatchThePage$ . -args -update-steps

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var updateSteps = flag.Bool("update-steps", false, "copy the rows of UPGRADING.md to steps.txt")

var (
	stepRow = regexp.MustCompile("^\\| `([a-z0-9-]+)` \\| ([^|]+) \\| ([^|]+) \\|$")
	link    = regexp.MustCompile(`\[([^]]+)]\(([^)]+)\)`)
)

func TestSteps_MatchThePage(t *testing.T) {
	page, err := os.ReadFile("../../UPGRADING.md")
	require.NoError(t, err)
	text := strings.NewReplacer("**", "", "](#", "](UPGRADING.md#").Replace(string(page))
	var want strings.Builder
	var release, phase string
	remaining := Releases()
	for line := range strings.SplitSeq(text, "\n") {
		// The newest version comes first. Its steps are for clouds of the version before it.
		if version, ok := strings.CutPrefix(line, "## Version "); ok {
			require.NotEmpty(t, remaining, "add the last version to Releases")
			if release != "" {
				require.Equal(t, release, version, "the versions must follow Releases")
			}
			release = remaining[len(remaining)-1]
			remaining = remaining[:len(remaining)-1]
			phase = ""
		}
		if heading, ok := strings.CutPrefix(line, "### "); ok {
			phase = strings.ToLower(heading)
		}
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| step |") {
			continue
		}
		row := stepRow.FindStringSubmatch(line)
		require.NotNil(t, row, "a step needs a name, a condition and an action: %s", line)
		require.Contains(t, []string{"before", "after"}, phase, line)
		fmt.Fprintf(&want, "%s\t%s\t%s\t%s\t%s\n", row[1], release, phase,
			link.ReplaceAllString(row[2], "$1"), link.ReplaceAllString(row[3], "$1 ($2)"))
	}
	if *updateSteps {
		require.NoError(t, os.WriteFile("steps.txt", []byte(want.String()), 0o644))
		return
	}
	assert.Equal(t, want.String(), stepsText, "run: go generate ./runtime/upgradecheck")
}

func TestSteps_EachHasOneDetector(t *testing.T) {
	var names []string
	for _, step := range stepsFrom(Releases()[0]) {
		names = append(names, step.Name)
	}
	slices.Sort(names)
	assert.Equal(t, names, slices.Sorted(maps.Keys(detectors())))
}
