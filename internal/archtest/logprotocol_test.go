package archtest

import (
	"go/ast"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// logTransports pass single attempts of replog.Commit on to a log, and never repeat one.
var logTransports = []string{
	"domains/eks/controlplane/journal.go",
	"domains/eks/store/log.go",
	"domains/eks/store/paged.go",
}

// directAppends finds the calls that look like Log.Append(ctx, after, record). The tree has no types, so this takes
// every method Append with three arguments, outside of replog and tests.
func directAppends(tree *Tree) (found []Finding) {
	for _, f := range tree.Files {
		if f.Test || f.Dir == "foundation/state/replog" {
			continue
		}
		ast.Inspect(f.AST, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) != 3 {
				return true
			}
			method, ok := call.Fun.(*ast.SelectorExpr)
			if !ok || method.Sel.Name != "Append" {
				return true
			}
			isPackage := slices.ContainsFunc(f.Imports, func(i Import) bool { return selects(method, i.Name, "Append") })
			if !isPackage {
				found = append(found, Finding{f.Path, tree.line(call), "appends to a log without replog.Commit"})
			}
			return true
		})
	}
	return found
}

func TestLogsAreWrittenThroughReplog(t *testing.T) {
	t.Parallel()
	var paths []string
	for _, finding := range directAppends(repository(t)) {
		paths = append(paths, finding.Path)
		if !slices.Contains(logTransports, finding.Path) {
			t.Errorf("%s, which alone resolves lost responses, trims and full stores", finding)
		}
	}
	assert.Equal(t, logTransports, paths, "each transport has exactly one call")
}

func TestDirectAppends(t *testing.T) {
	const retry = "package a\nfunc f() { for s.log.Append(ctx, after, record) != nil {} }"
	found := directAppends(fixture(t, map[string]string{
		"domains/a/copy.go":            retry,
		"domains/a/copy_test.go":       retry,
		"foundation/state/replog/a.go": retry,
		"domains/a/other.go": "package a\nimport \"encoding/binary\"\n" +
			"func g() { binary.Append(nil, order, v); events.Append(ctx, account, id, data) }",
	}))
	assert.Equal(t, []Finding{{"domains/a/copy.go", 2, "appends to a log without replog.Commit"}}, found)
}
