package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func readPage(t *testing.T, elements ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(append([]string{"..", ".."}, elements...)...))
	require.NoError(t, err)
	return string(content)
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
