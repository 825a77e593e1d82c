package archtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// commitHashes returns the words that look like commit hashes. Parts of URLs and of resource IDs do not count, nor
// does "commit `HASH`", which pins another project.
func commitHashes(text string) (hashes []string) {
	hex := regexp.MustCompile(`^([0-9a-f]{7,12}|[0-9a-f]{40})$`)
	for _, word := range regexp.MustCompile("(commit `)?[\\w/-]+").FindAllString(text, -1) {
		mixed := strings.ContainsAny(word, "0123456789") && strings.ContainsAny(word, "abcdef")
		if mixed && hex.MatchString(word) && word != "ed25519" {
			hashes = append(hashes, word)
		}
	}
	return hashes
}

func TestCommitHashes(t *testing.T) {
	const text = "From 6b93e6c, `--from 8aa7bf09`: vpc-0a1b2c3d, 1610612736, ed25519, tree/8b9a79f05, commit `0ba4393`"
	assert.Equal(t, []string{"6b93e6c", "8aa7bf09"}, commitHashes(text))
}

func TestManual_NamesVersionsNotCommits(t *testing.T) {
	t.Parallel()
	for _, page := range repository(t).Texts {
		inManual := strings.HasPrefix(page.Path, "docs/") || !strings.Contains(page.Path, "/")
		if inManual && strings.HasSuffix(page.Path, ".md") && page.Path != "docs/releases.md" {
			assert.Empty(t, commitHashes(string(page.Content)), "%s: use a version of docs/releases.md", page.Path)
		}
	}
}
