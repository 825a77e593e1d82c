package archtest

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/all"
)

// served returns the names of the operations of each service, in order.
func served() map[string][]string {
	out := map[string][]string{}
	for _, op := range all.Operations() {
		out[op.Service] = append(out[op.Service], op.Name)
	}
	for _, names := range out {
		slices.Sort(names)
	}
	return out
}

// rows returns the cells of the table below a heading of a page, without its two head lines.
func rows(t *testing.T, page, heading string) [][]string {
	t.Helper()
	_, section, ok := strings.Cut("\n"+page, "\n## "+heading+"\n")
	require.True(t, ok, "no section %q", heading)
	section, _, _ = strings.Cut(section, "\n## ")
	var out [][]string
	for line := range strings.SplitSeq(section, "\n") {
		if !strings.HasPrefix(line, "|") {
			continue
		}
		var cells []string
		for cell := range strings.SplitSeq(strings.Trim(line, "|"), "|") {
			cells = append(cells, strings.TrimSpace(cell))
		}
		out = append(out, cells)
	}
	require.Greater(t, len(out), 2, "no table below %q", heading)
	return out[2:]
}

func readPage(t *testing.T, elements ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(append([]string{"..", ".."}, elements...)...))
	require.NoError(t, err)
	return string(content)
}

var operationName = regexp.MustCompile(`\b[A-Z][A-Za-z0-9]+\b`)

// TestDomainReadmesNameWhatIsServed compares the Operations table of each domain with the code: a row
// whose second cell begins with "served" is served, and no other.
func TestDomainReadmesNameWhatIsServed(t *testing.T) {
	byFolder := map[string][]string{}
	for _, service := range slices.Sorted(maps.Keys(served())) {
		folder := cmp.Or(map[string]string{
			"servicequotas": "admission/quota", "application-autoscaling": "appscaling", "servicediscovery": "cloudmap",
			"elasticloadbalancing": "elbv2", "bedrock": "ochre", "eks-auth": "eks",
		}[service], service)
		byFolder[folder] = append(byFolder[folder], served()[service]...)
	}
	for folder, operations := range byFolder {
		var claimed []string
		for _, row := range rows(t, readPage(t, "domains", folder, "README.md"), "Operations") {
			if len(row) > 1 && strings.HasPrefix(row[1], "served") {
				claimed = append(claimed, operationName.FindAllString(row[0], -1)...)
			}
		}
		assert.ElementsMatch(t, operations, claimed, "domains/%s/README.md", folder)
	}
}

// TestSettingsPageNamesEverySetting compares docs/ops/settings.md with the list in foundation/config: the
// keys, and the defaults that are written there as text.
func TestSettingsPageNamesEverySetting(t *testing.T) {
	page := readPage(t, "docs", "ops", "settings.md")
	files, err := filepath.Glob("../../foundation/config/*.go")
	require.NoError(t, err)
	var source string
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			source += readPage(t, "foundation", "config", filepath.Base(file))
		}
	}
	var known, described []string
	for _, s := range regexp.MustCompile(`\{key: "([^"]+)"(?:, def: "([^"]*)")?`).FindAllStringSubmatch(source, -1) {
		known = append(known, s[1])
		if s[2] != "" {
			assert.Contains(t, page, "| `"+s[1]+"` | `"+s[2]+"` |")
		}
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(page, -1) {
		described = append(described, row[1])
	}
	require.NotEmpty(t, known)
	assert.ElementsMatch(t, known, described, "docs/ops/settings.md")
}
