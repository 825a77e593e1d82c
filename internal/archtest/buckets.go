package archtest

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
)

// bucketOpeners are the methods and function fields that take the name of a bucket as their only argument.
var bucketOpeners = []string{"Bucket", "bucket", "openBucket"}

// checkBucketOwners requires each bucket name to be declared once, as a constant whose name ends in "Bucket".
func checkBucketOwners(t *Tree) []Finding {
	var out []Finding
	owners := map[string]string{}
	for _, p := range t.Packages() {
		constants := map[string]bool{}
		for _, f := range p.Code() {
			for name, value := range f.stringConstants() {
				constants[name.Name] = true
				if !strings.HasSuffix(name.Name, "Bucket") || f.testCode() || f.Generated {
					continue
				}
				if owner, taken := owners[value]; taken {
					message := fmt.Sprintf("the bucket %s already belongs to %s: choose another name", value, owner)
					out = append(out, Finding{f.Path, t.line(name), message})
				}
				owners[value] = p.Dir
			}
		}
		if matchAny([]string{"domains/...", "runtime/...", "ingress/...", "providers/..."}, p.Dir) {
			out = append(out, t.undeclaredBuckets(p, constants)...)
		}
	}
	return out
}

// stringConstants yields the constants and variables of a file that are initialized with a string literal.
func (f *File) stringConstants() func(yield func(*ast.Ident, string) bool) {
	return func(yield func(*ast.Ident, string) bool) {
		for node := range ast.Preorder(f.AST) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Names) != len(spec.Values) {
				continue
			}
			for i, name := range spec.Names {
				literal, ok := spec.Values[i].(*ast.BasicLit)
				if !ok || literal.Kind != token.STRING {
					continue
				}
				if value, err := strconv.Unquote(literal.Value); err == nil && !yield(name, value) {
					return
				}
			}
		}
	}
}

// undeclaredBuckets finds buckets that are opened by a name that checkBucketOwners does not see.
func (t *Tree) undeclaredBuckets(p Package, constants map[string]bool) []Finding {
	var out []Finding
	for _, f := range p.Code() {
		for node := range ast.Preorder(f.AST) {
			undeclared := false
			switch name := openedBucket(node).(type) {
			case *ast.BasicLit, *ast.BinaryExpr:
				undeclared = true
			case *ast.Ident:
				undeclared = constants[name.Name] && !strings.HasSuffix(name.Name, "Bucket")
			}
			if undeclared {
				message := `declare the name of the bucket as a constant whose name ends in "Bucket"`
				out = append(out, Finding{f.Path, t.line(node), message})
			}
		}
	}
	return out
}

// openedBucket returns the argument that names the bucket if node is a call that opens one, and nil otherwise.
func openedBucket(node ast.Node) ast.Expr {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return nil
	}
	if isSelector(call.Fun, "kvstore", "Open") && len(call.Args) > 1 {
		return call.Args[1]
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if ok && len(call.Args) == 1 && slices.Contains(bucketOpeners, method.Sel.Name) {
		return call.Args[0]
	}
	return nil
}
