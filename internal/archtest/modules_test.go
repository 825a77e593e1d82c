package archtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var requirement = regexp.MustCompile(`(?m)^(?:require )?\s*([^\s/]+\.[^\s]+) (v\S+)`)

// TestTheExamplesRequireWhatTheModuleDoes keeps "go run" working in examples, a module of its own: with an older
// version than this module's it refuses to build.
func TestTheExamplesRequireWhatTheModuleDoes(t *testing.T) {
	own := map[string]string{}
	for _, m := range requirement.FindAllStringSubmatch(readPage(t, "go.mod"), -1) {
		own[m[1]] = m[2]
	}
	compared := 0
	for _, m := range requirement.FindAllStringSubmatch(readPage(t, "examples", "go.mod"), -1) {
		if version, ok := own[m[1]]; ok {
			compared++
			assert.Equal(t, version, m[2], "%s in examples/go.mod: go -C examples get %s@%s && go -C examples mod tidy", m[1], m[1], version)
		}
	}
	require.Greater(t, compared, 3)
}

// moduleDownload matches commands and addresses that would fetch a module or its repository.
func moduleDownload(module string) *regexp.Regexp {
	name := regexp.QuoteMeta(module)
	return regexp.MustCompile(strings.Join([]string{
		`\b(get|download|clone)( +-\S+)* +"?` + name,
		`\b(install|run|list)\b.*(` + name + `|cmd/spinifex)` + `\S*@`, // in pieces, not to match itself
		`(://|pkg\.go\.dev/)` + name,
	}, "|"))
}

func TestModuleDownload_Examples(t *testing.T) {
	for command, downloads := range map[string]bool{
		"go get -u example.com/m/lib":                    true,
		"go install example.com/m/cmd/x@latest":          true,
		`go install "$module/cmd/spinifex` + `@$commit"`: true,
		"git clone https://example.com/m":                true,
		"go install ./cmd/spinifex":                      false,
		"go mod edit -require example.com/m@v0.0.0":      false,
	} {
		assert.Equal(t, downloads, moduleDownload("example.com/m").MatchString(command), command)
	}
}

// The module's path is the address of another project, so a download would run that project's code.
func TestModulePath_IsNeverDownloaded(t *testing.T) {
	tree := repository(t)
	download := moduleDownload(tree.Module)
	required := regexp.MustCompile(`(` + regexp.QuoteMeta(tree.Module) + `\S*)[ @]v\d`)
	for _, text := range tree.Texts {
		content := string(text.Content)
		for line := range strings.Lines(content) {
			if !strings.Contains(line, "spinifex") {
				continue
			}
			assert.False(t, download.MatchString(line), "%s: use a clone instead of: %s", text.Path, line)
			if m := required.FindStringSubmatch(line); m != nil {
				replaced := regexp.MustCompile(regexp.QuoteMeta(m[1]) + `( => |=)\.\.?/`)
				assert.True(t, replaced.MatchString(content), "%s must replace %s with a directory", text.Path, m[1])
			}
		}
	}
}
