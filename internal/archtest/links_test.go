package archtest

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	pageLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	pageHeading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors are the names by which links reach the headings of a page.
func anchors(page string) []string {
	var out []string
	for _, heading := range pageHeading.FindAllStringSubmatch(page, -1) {
		out = append(out, strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-"))
	}
	return out
}

// TestLinksOfPages follows each link from one page of the repository to another file of it, and to its heading.
func TestLinksOfPages(t *testing.T) {
	t.Parallel()
	followed := 0
	anchorsOf := map[string][]string{}
	for _, page := range repository(t).Texts {
		if !strings.HasSuffix(page.Path, ".md") {
			continue
		}
		for _, link := range pageLink.FindAllStringSubmatch(string(page.Content), -1) {
			if strings.Contains(link[1], "://") {
				continue
			}
			file, heading, _ := strings.Cut(link[1], "#")
			target := page.Path
			if file != "" {
				target = path.Join(path.Dir(page.Path), file)
			}
			followed++
			if _, err := os.Stat(path.Join("../..", target)); !assert.NoError(t, err, "%s: %s", page.Path, link[1]) || heading == "" {
				continue
			}
			if anchorsOf[target] == nil {
				text, err := os.ReadFile(path.Join("../..", target))
				require.NoError(t, err)
				anchorsOf[target] = anchors(string(text))
			}
			found := slices.Contains(anchorsOf[target], heading)
			assert.True(t, found, "%s: %s has no heading #%s", page.Path, target, heading)
		}
	}
	require.Greater(t, followed, 50)
}
