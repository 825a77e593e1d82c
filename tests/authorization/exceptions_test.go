package authorization

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// readExceptions returns the exceptions of a service, and fails the test for one without a reason.
func readExceptions(t *testing.T, namespace string) (exceptions []string) {
	t.Helper()
	for _, file := range testkit.Must(filepath.Glob(filepath.Join("testdata", namespace, "exceptions*.txt")))(t) {
		hasReason := false
		for line := range strings.Lines(string(testkit.Must(os.ReadFile(file))(t))) {
			fields := strings.Fields(line)
			if len(fields) == 0 || fields[0] == "#" {
				hasReason = len(fields) > 1
				continue
			}
			require.True(t, hasReason, "%s: no comment gives the reason for %s", file, line)
			require.Contains(t, []string{"action", "unknown", "arn", "type", "unset", "extra", "set"}, fields[0], file)
			last := fields[len(fields)-1]
			matchesAll := last == "*" || last == namespace+":*"
			require.False(t, matchesAll && fields[0] != "arn", "%s: too broad: %s", file, line)
			exceptions = append(exceptions, strings.Join(fields, " "))
		}
	}
	return exceptions
}

// applyExceptions returns the findings that no exception covers, and the exceptions that cover none.
func applyExceptions(findings, exceptions []string) (remaining, unused []string) {
	remaining = slices.Clone(findings)
	wildcards := strings.NewReplacer(`\*`, `.*`, `\{`, `(`, `\}`, `)`, `,`, `|`)
	for _, exception := range exceptions {
		pattern := regexp.MustCompile("(?i)^(" + wildcards.Replace(regexp.QuoteMeta(exception)) + ")$")
		if !slices.ContainsFunc(findings, pattern.MatchString) && !strings.HasPrefix(exception, "set ") {
			unused = append(unused, exception)
		}
		remaining = slices.DeleteFunc(remaining, pattern.MatchString)
	}
	return remaining, unused
}
