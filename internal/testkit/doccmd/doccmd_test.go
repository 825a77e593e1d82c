package doccmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	page := strings.ReplaceAll(`# Title
'''text
a picture
'''
## One
Set 'mode = "off"' in 'spinifex.toml', then run 'bin/spinifex up'.
'''sh
# a comment
ls
'''
## Two
| log | 'aws logs tail x' |
`, "'", "`")
	commands, err := parse(page)
	require.NoError(t, err)
	assert.Equal(t, []Command{
		{"One", "bin/spinifex up"},
		{"One", "# a comment\nls"},
		{"Two", "aws logs tail x"},
	}, commands)

	for _, page := range []string{"```bash\nls\n```\n", "~~~\nls\n~~~\n", "    ls\n", "```\nls\n"} {
		_, err := parse(page)
		assert.Error(t, err, page)
	}
}

// tests/e2e/tutorial runs all commands of the tutorial, and those of two sections of the README except for make.
// tests/e2e/install runs "make run" and "make package", and CI runs "make test".
func TestPages_EveryCommandHasATest(t *testing.T) {
	t.Chdir("../../..")
	tutorial, err := Read("docs/tutorial.md")
	require.NoError(t, err)
	assert.NotEmpty(t, tutorial)

	readme, err := Read("README.md")
	require.NoError(t, err)
	var makes []string
	for _, command := range readme {
		assert.Contains(t, []string{"Run it", "A first session"}, command.Section, "no test runs %q", command.Text)
		for line := range strings.Lines(command.Text) {
			if line, _, _ = strings.Cut(line, "#"); strings.HasPrefix(line, "make ") {
				makes = append(makes, strings.TrimSpace(line))
			}
		}
	}
	assert.ElementsMatch(t, []string{"make run", "make test", "make package"}, makes)
}
