package main

//go:generate go test -vet=off -run ^TestPages_MatchResults$ . -args -update-pages

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
)

const repository = "../.."

var update = flag.Bool("update-pages", false, "regenerate the pages from the saved results")

func read(t *testing.T, path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

func TestPages_MatchResults(t *testing.T) {
	if *update {
		require.NoError(t, writePages(repository))
	}
	pages, err := renderPages(repository)
	require.NoError(t, err)
	for path, want := range pages {
		assert.Equal(t, want, read(t, repository, path), "%s is stale: run go generate ./bench/run", path)
	}
	assert.Less(t, len(pages["README.md"]), 9000)
}

func TestSave_UpdatesPages(t *testing.T) {
	h := newHost(t.TempDir(), options{})
	h.outDir = filepath.Join(h.root, resultsDir)
	for _, path := range []string{versionFile, resultsPage, "README.md", "docs/kvsync.md"} {
		file := filepath.Join(h.root, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(read(t, repository, path)), 0o644))
	}
	h.peerVersions["etcd"] = "3.7.3"
	locks := report.Report{Columns: []string{"operation", "p50"}, Goals: []report.Goal{{What: "internal target"}}}
	require.ErrorContains(t, h.save(catalog[0], measurement{report: locks}), "has no row")

	for _, row := range headlines()["docs/kvsync.md"] {
		locks.Rows = append(locks.Rows, []string{row.ours.row, "5.335ms"}, []string{row.theirs.row, "1.590688s"})
	}
	require.NoError(t, h.save(catalog[0], measurement{report: locks}))
	assert.Contains(t, read(t, h.root, "README.md"), "| 5.3 ms | etcd: 1.59 s |")
	assert.Contains(t, read(t, h.root, "docs/kvsync.md"), "| 5.3 ms | etcd: 1.59 s |")
	page := read(t, h.root, resultsPage)
	assert.Contains(t, page, "etcd 3.7.3")
	assert.Contains(t, page, "\n### dns\n", "a benchmark without a result keeps its anchor")
	assert.NotContains(t, page, "internal target")

	h.outDir = filepath.Join(h.root, "elsewhere")
	h.peerVersions["etcd"] = "4.0.0"
	require.NoError(t, h.save(catalog[0], measurement{report: locks}))
	assert.Contains(t, read(t, h.outDir, "details.md"), "etcd 4.0.0")
	assert.Equal(t, page, read(t, h.root, resultsPage))
}

func TestCatalog_MatchesSources(t *testing.T) {
	files, err := filepath.Glob("../*/*.go")
	require.NoError(t, err)
	function := regexp.MustCompile(`(?m)^func Benchmark(\w+)`)
	sources := map[string]string{}
	var defined, listed []string
	for _, file := range files {
		suite := filepath.Base(filepath.Dir(file))
		text := read(t, file)
		sources[suite] += text
		for _, match := range function.FindAllStringSubmatch(text, -1) {
			defined = append(defined, suite+"/"+match[1])
		}
	}
	for _, b := range catalog {
		if b.function() != "" {
			listed = append(listed, b.id)
		}
		name := regexp.MustCompile(`(Name: +|newReport\()"` + b.section + `"`)
		assert.True(t, name.MatchString(sources[b.suite()]), "%s has no report named %s", b.id, b.section)
		for _, peer := range b.peers {
			assert.Contains(t, peerScripts, peer)
		}
	}
	assert.ElementsMatch(t, defined, listed)
}
