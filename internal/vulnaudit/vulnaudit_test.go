package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParseReport_EmptyDatabase(t *testing.T) {
	_, err := parseReport(strings.NewReader(`{"config": {"go_version": "go1.26.1"}}`))
	assert.ErrorContains(t, err, "the database is empty")
}

func TestParseReport_ImportedOnOneArchitecture(t *testing.T) {
	r, err := parseReport(strings.NewReader(`
		{"osv": {"id": "GO-0", "affected": [{"package": {"name": "stdlib"}}]}}
		{"finding": {"osv": "GO-1", "trace": [{"module": "m", "version": "v1", "package": "m/p"}]}}
		{"finding": {"osv": "GO-1", "trace": [{"module": "m", "version": "v1"}]}}
		{"finding": {"osv": "GO-2", "fixed_version": "v2", "trace": [{"module": "m", "version": "v1"}]}}`))
	require.NoError(t, err)
	assert.Equal(t, map[finding]bool{{"GO-1", "m@v1", ""}: true, {"GO-2", "m@v1", "v2"}: false}, r.findings)
}

func TestDatabaseURL_MissingDirectory(t *testing.T) {
	_, err := databaseURL(filepath.Join(t.TempDir(), "missing"))
	assert.ErrorContains(t, err, "no vulnerability database")
}

func TestJudge_Exceptions(t *testing.T) {
	module := target{Exceptions: []exception{{Dependency: "m@v1", Advisories: []string{"GO-1"}}}}
	excepted := finding{"GO-1", "m@v1", ""}
	other := finding{"GO-2", "m@v1", ""}
	assert.NoError(t, module.judge(io.Discard, map[finding]bool{excepted: true, other: false}))
	for message, findings := range map[string]map[finding]bool{
		"GO-2, fixed in no version": {excepted: true, other: true},
		"GO-1, fixed in v2":         {{"GO-1", "m@v1", "v2"}: true},
		"m@v3 is affected":          {{"GO-1", "m@v3", ""}: true},
		"GO-1 does not apply":       nil,
	} {
		assert.ErrorContains(t, module.judge(io.Discard, findings), message)
	}
}

func TestVerify_FindsInlinedFunctions(t *testing.T) {
	const source = `package main
		func inlined() { println() }
		func unused() { println() }
		func main() { inlined() }`
	dir := t.TempDir()
	files := fstest.MapFS{"go.mod": {Data: []byte("module m\ngo 1.26.0\n")}, "main.go": {Data: []byte(source)}}
	require.NoError(t, os.CopyFS(dir, files))
	e := exception{Reason: "never called", Program: "."}
	assert.ErrorContains(t, e.verify(t.Context(), dir), "needs reason, program and unlinked")
	e.Unlinked = []string{"main.unused", "main.inlined"}
	assert.ErrorContains(t, e.verify(t.Context(), dir), "main.inlined is linked")
}

func TestPolicy_CoversTheProductAndItsTools(t *testing.T) {
	t.Chdir("../..")
	targets, err := readPolicy()
	require.NoError(t, err)
	tools, err := filepath.Glob("tools/*/go.mod")
	require.NoError(t, err)
	for _, file := range append(tools, "go.mod", "tools/go.mod") {
		assert.True(t, slices.ContainsFunc(targets, func(m target) bool { return m.Dir == filepath.Dir(file) }), file)
	}
}
