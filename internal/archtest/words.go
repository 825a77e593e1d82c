package archtest

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

// banned is a word that must not stand anywhere in the project.
type banned struct {
	re *regexp.Regexp
	// goOnly limits it to Go files.
	goOnly bool
	why    string
	// hints are texts in lower case, of which every match contains one. They spare most files a slow search.
	hints []string
}

// The patterns are written in pieces, so that they do not find themselves.
var bannedWords = []banned{
	{re: regexp.MustCompile(`/(wor` + `k|far` + `m)/`), why: "a path of one machine"},
	{
		re: regexp.MustCompile(`/tm` + `p/[a-z]`), goOnly: true,
		why: "a fixed temporary path: use a directory of the test or the user",
	},
	{re: regexp.MustCompile(`\.(librar` + `y)\b`), why: "a place outside the project"},
	{re: regexp.MustCompile(`\.\./(share` + `d)\b`), why: "a place outside the project"},
	{re: regexp.MustCompile(`https?://(prox` + `y|registr` + `y|deb)\.[a-z.]+`), why: "a mirror of one network"},
	{
		re: regexp.MustCompile(`(?i)\bissu` + `e #?[0-9]+\b`), hints: []string{"issue "},
		why: "a reference that only its author can follow",
	},
	{
		re: regexp.MustCompile(`\b(TOD` + `O|FIXM` + `E|HAC` + `K)\b`), hints: []string{"todo", "fixme", "hack"},
		why: "work left undone",
	},
}

// wordsExempt are files that others wrote.
var wordsExempt = []string{"go.sum", "tools/go.sum", "LICENSE"}

func checkWords(t *Tree) []Finding {
	var out []Finding
	for _, text := range t.Texts {
		if slices.Contains(wordsExempt, text.Path) {
			continue
		}
		lower := bytes.ToLower(text.Content)
		inText := func(hint string) bool { return bytes.Contains(lower, []byte(hint)) }
		for _, b := range bannedWords {
			if len(b.hints) > 0 && !slices.ContainsFunc(b.hints, inText) {
				continue
			}
			if b.goOnly && !strings.HasSuffix(text.Path, ".go") {
				continue
			}
			if at := b.re.FindIndex(text.Content); at != nil {
				line := 1 + bytes.Count(text.Content[:at[0]], []byte("\n"))
				out = append(out, Finding{text.Path, line, "\"" + string(text.Content[at[0]:at[1]]) + "\" is " + b.why})
			}
		}
	}
	return out
}
