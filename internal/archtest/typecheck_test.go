package archtest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// listedPackage is a package as "go list -json" describes it.
type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles, Imports        []string
}

// goList runs "go list" in the repository. That fails on import cycles and on forbidden imports of internal packages.
func goList(t *testing.T, args ...string) (listed []listedPackage) {
	t.Helper()
	args = append([]string{"list", "-json=ImportPath,Dir,Export,GoFiles,Imports"}, args...)
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = "../.."
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0") // shares compiled packages with the binary
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p listedPackage
		require.NoError(t, decoder.Decode(&p))
		listed = append(listed, p)
	}
	return listed
}

// sourceImporter imports the packages that were checked from source, and the others as the compiler exported them.
type sourceImporter struct {
	checked  map[string]*types.Package
	compiled types.Importer
}

func (i sourceImporter) Import(path string) (*types.Package, error) {
	if p := i.checked[path]; p != nil {
		return p, nil
	}
	return i.compiled.Import(path)
}

// typeCheck checks packages with the files of an overlay, which replace also lists. A package must be named after those
// that it imports. Unlike a build, this does not recompile every package that depends on a changed one.
func typeCheck(t *testing.T, overlayFile string, replace map[string]string, patterns ...string) {
	t.Helper()
	packages := goList(t, append([]string{"-overlay", overlayFile}, patterns...)...)
	require.Len(t, packages, len(patterns))
	var imports []string
	for _, p := range packages {
		imports = append(imports, p.Imports...)
	}
	for _, p := range packages {
		imports = slices.DeleteFunc(imports, func(path string) bool { return path == p.ImportPath })
	}
	exports := map[string]string{}
	for _, p := range goList(t, append([]string{"-export"}, imports...)...) {
		exports[p.ImportPath] = p.Export
	}

	fset := token.NewFileSet()
	lookup := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	source := sourceImporter{map[string]*types.Package{}, importer.ForCompiler(fset, "gc", lookup)}
	config := types.Config{Importer: source}
	for _, p := range packages {
		var files []*ast.File
		for _, name := range p.GoFiles {
			path := filepath.Join(p.Dir, name)
			file, err := parser.ParseFile(fset, cmp.Or(replace[path], path), nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			files = append(files, file)
		}
		checked, err := config.Check(p.ImportPath, fset, files, nil)
		require.NoError(t, err)
		source.checked[p.ImportPath] = checked
	}
}
