package archtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestVersion_IsTheNewestInTheDocs(t *testing.T) {
	version := strings.TrimSpace(readPage(t, "cmd", "spinifex", "VERSION"))
	firstRow := regexp.MustCompile(`(?m)^\| (\d\S*) \|`).FindStringSubmatch(readPage(t, "docs", "releases.md"))
	require.NotNil(t, firstRow)
	assert.Equal(t, version, firstRow[1], "the table of versions in docs/releases.md")
}

func TestToolchain_IsTheSameInEveryModule(t *testing.T) {
	toolchain := regexp.MustCompile(`(?m)^toolchain .*`)
	pinned := toolchain.FindString(readPage(t, "go.mod"))
	require.NotEmpty(t, pinned)
	for _, text := range repository(t).Texts {
		if strings.HasSuffix(text.Path, "/go.mod") {
			assert.Contains(t, []string{"", pinned}, string(toolchain.Find(text.Content)), text.Path)
		}
	}
}
