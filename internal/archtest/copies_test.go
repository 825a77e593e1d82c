package archtest

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// gateMessage matches a hand-written rejection of a request that waits for an upgrade.
var gateMessage = regexp.MustCompile(`(available|cannot be|can be) .*(until|once) (every node|all nodes).* upgraded`)

// sharedHelperCopies finds product code that repeats retry.Sleep or formats.NotEnabled.
func sharedHelperCopies(tree *Tree) (found []Finding) {
	product := []string{"domains/...", "foundation/...", "ingress/...", "providers/...", "runtime/..."}
	originals := []string{"foundation/lifecycle/retry", "foundation/state/formats", "foundation/state/kvsync/..."}
	for _, f := range tree.Files {
		if f.Test || f.Generated || !matchAny(product, f.Dir) || matchAny(originals, f.Dir) {
			continue
		}
		ast.Inspect(f.AST, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if gateMessage.MatchString(n.Value) {
					found = append(found, Finding{f.Path, tree.line(n), "use formats.NotEnabled"})
				}
			case *ast.FuncDecl:
				if isSleep(n) {
					found = append(found, Finding{f.Path, tree.line(n), "use retry.Sleep"})
				}
			}
			return true
		})
	}
	return found
}

// isSleep reports whether a function takes only a context and a duration, and has a select statement of its own.
func isSleep(fn *ast.FuncDecl) bool {
	params := fn.Type.Params.List
	if fn.Recv != nil || fn.Body == nil || len(params) != 2 {
		return false
	}
	isSelect := func(s ast.Stmt) bool {
		_, ok := s.(*ast.SelectStmt)
		return ok
	}
	return types.ExprString(params[0].Type) == "context.Context" &&
		types.ExprString(params[1].Type) == "time.Duration" && slices.ContainsFunc(fn.Body.List, isSelect)
}

func TestSharedHelpersAreNotCopied(t *testing.T) {
	t.Parallel()
	assert.Empty(t, sharedHelperCopies(repository(t)))
}

func TestSharedHelperCopies(t *testing.T) {
	const sleep = "package a\nfunc pause(ctx context.Context, d time.Duration) { select {} }"
	found := sharedHelperCopies(fixture(t, map[string]string{
		"domains/a/gate.go":            "package a\nconst m = \"X is not available until every node is upgraded.\"",
		"domains/a/sleep.go":           sleep,
		"foundation/state/kvsync/a.go": sleep,
	}))
	want := []Finding{{"domains/a/gate.go", 2, "use formats.NotEnabled"}, {"domains/a/sleep.go", 2, "use retry.Sleep"}}
	assert.ElementsMatch(t, want, found)
}
