package archtest

import (
	"go/ast"
	"slices"
	"strings"
)

const (
	daemonPackage = "runtime/daemon"
	// commandsPackage has what only the command line runs.
	commandsPackage = "runtime/operator"
)

// linkedByDaemon returns the packages of this module that the daemon imports, directly or not, and the daemon itself.
func (t *Tree) linkedByDaemon() []Package {
	byDir := map[string]Package{}
	for _, p := range t.Packages() {
		byDir[p.Dir] = p
	}
	linked := map[string]bool{}
	var visit func(dir string)
	visit = func(dir string) {
		linked[dir] = true
		for _, f := range byDir[dir].Code() {
			for _, imp := range f.Imports {
				if target, inside := strings.CutPrefix(imp.Path, t.Module+"/"); inside && !linked[target] {
					visit(target)
				}
			}
		}
	}
	visit(daemonPackage)
	return slices.DeleteFunc(t.Packages(), func(p Package) bool { return !linked[p.Dir] })
}

func checkDaemonImports(t *Tree) []Finding {
	const advice = "makes the daemon link " + commandsPackage + ": move what it needs to the package of its subject"
	var out []Finding
	for _, p := range t.linkedByDaemon() {
		for _, f := range p.Code() {
			for _, imp := range f.Imports {
				if imp.Path == t.Module+"/"+commandsPackage {
					out = append(out, Finding{f.Path, imp.Line, advice})
				}
			}
		}
	}
	return out
}

// lockConstructors are the functions that create a lease or a claim.
var lockConstructors = []string{"NewLeaderLease", "NewLease", "NewLeaseGroup", "NewClaim", "NewClaimGroup"}

// lockCreators are the files that a daemon links and that may call a lock constructor, with the reason.
var lockCreators = map[string]string{
	"runtime/daemon/locks.go":                   "it builds daemonLocks",
	"foundation/lifecycle/election/election.go": "it defines NewLeaderLease",
	"runtime/roles/agent/agent.go":              "the agent role claims each machine, in the process's lock bucket",
	"runtime/roles/agent/role.go":               "the agent role claims each volume under its machine's name",
}

// lockCreations returns where a file refers to a lock constructor.
func (t *Tree) lockCreations(f *File) []Finding {
	const advice = "creates a lock outside daemonLocks: add a field there and pass it to the constructor"
	var out []Finding
	ast.Inspect(f.AST, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains(lockConstructors, sel.Sel.Name) {
			out = append(out, Finding{f.Path, t.line(sel), advice})
		}
		return true
	})
	return out
}

func checkDaemonLocks(t *Tree) []Finding {
	var out []Finding
	for _, p := range t.linkedByDaemon() {
		for _, f := range p.Code() {
			if lockCreators[f.Path] == "" {
				out = append(out, t.lockCreations(f)...)
			}
		}
	}
	return out
}
