package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

var (
	testName  = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)
	flagName  = regexp.MustCompile(`\bflag\.\w+\((?:&\w+, )?"([^"]+)",`)
	buildLine = regexp.MustCompile(`(?m)^//go:build (.*)$`)
)

// startedByOtherTests are never selected by a variant.
var startedByOtherTests = []string{"TestEncrypted_UdevDoesNotReadTheContent"}

// sources returns the Go files of a directory, each with the build tags that it needs.
func sources(t *testing.T, dir, pattern string) map[string][]string {
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	all := map[string][]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var tags []string
		if line := buildLine.FindSubmatch(text); line != nil {
			tags = slices.DeleteFunc(strings.Split(string(line[1]), " && "), func(tag string) bool {
				return tag == "linux" || tag == "race" || strings.HasPrefix(tag, "!")
			})
		}
		all[string(text)] = tags
	}
	return all
}

// names returns what a pattern finds in the files that compile with the tags. With nil it searches all files.
func names(files map[string][]string, tags []string, pattern *regexp.Regexp) []string {
	var found []string
	for text, needed := range files {
		if tags != nil && slices.ContainsFunc(needed, func(tag string) bool { return !slices.Contains(tags, tag) }) {
			continue
		}
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			found = append(found, match[1])
		}
	}
	return found
}

func TestDeclarations(t *testing.T) {
	root, err := process.Root()
	require.NoError(t, err)
	repo, err := loadRepository(t.Context(), root)
	require.NoError(t, err)
	units := repo.units()

	selected := map[testID]bool{}
	for _, u := range units {
		for _, path := range slices.Concat(u.covers, u.Group, u.Except) {
			_, err := os.Stat(filepath.Join(root, path))
			assert.NoError(t, err, u.name)
		}
		if u.isGroup() {
			repo.setMembers(u, repo.members(u.Variant))
		}
		if len(u.Command) > 0 {
			continue
		}
		var tests []testID
		for _, dir := range u.packages {
			tests = append(tests, selectedTests(t, u, root, dir)...)
		}
		assert.NotEmpty(t, tests, "%s selects no test", u.name)
		for _, id := range tests {
			selected[id] = true
		}
		checkFlags(t, repo, u)
	}

	for dir := range repo.packages {
		tests := names(sources(t, filepath.Join(root, dir), "*_test.go"), nil, testName)
		if _, declared := repo.suites[dir]; len(tests) > 0 && strings.HasPrefix(dir, "tests/e2e/") {
			assert.True(t, declared, "%s has no %s", dir, suite.FileName)
		}
		for _, name := range tests {
			isRun := selected[testID{dir, name}] || slices.Contains(startedByOtherTests, name)
			assert.True(t, isRun, "no variant runs %s in %s", name, dir)
		}
	}

	table, err := os.ReadFile(filepath.Join(root, tableFile))
	require.NoError(t, err)
	record, err := loadRecord(root, units)
	require.NoError(t, err)
	var rows []string
	for _, row := range regexp.MustCompile(`(?m)^\| (\S+:\S+) \|`).FindAllSubmatch(table, -1) {
		rows = append(rows, string(row[1]))
	}
	assert.Equal(t, record.tabled, rows, "run: go run ./internal/testrun -table")
}

func selectedTests(t *testing.T, u *unit, root, dir string) []testID {
	topLevel, _, _ := strings.Cut(u.Run, "/")
	run, err := regexp.Compile(topLevel)
	require.NoError(t, err, u.name)
	skip, err := regexp.Compile(u.Skip)
	require.NoError(t, err, u.name)
	var tests []testID
	files := sources(t, filepath.Join(root, dir), "*_test.go")
	for _, name := range names(files, append([]string{}, u.Tags...), testName) {
		if run.MatchString(name) && (u.Skip == "" || strings.Contains(u.Skip, "/") || !skip.MatchString(name)) {
			tests = append(tests, testID{dir, name})
		}
	}
	return tests
}

func checkFlags(t *testing.T, repo *repository, u *unit) {
	if len(u.Args) == 0 {
		return
	}
	files := sources(t, filepath.Join(repo.root, u.dir), "*.go")
	defined := names(files, append([]string{}, u.Tags...), flagName)
	for dir := range repo.dependencies(u.dir) {
		if strings.HasPrefix(dir, "internal/") {
			defined = append(defined, names(sources(t, filepath.Join(repo.root, dir), "*.go"), nil, flagName)...)
		}
	}
	usesRapid := len(names(files, nil, regexp.MustCompile(`"pgregory.net/(rapid)"`))) > 0
	for _, arg := range u.Args {
		name, isFlag := strings.CutPrefix(arg, "-")
		name, _, _ = strings.Cut(name, "=")
		if isFlag && !strings.HasPrefix(name, "test.") && !(usesRapid && strings.HasPrefix(name, "rapid.")) {
			assert.Contains(t, defined, name, "%s passes a flag that its tests do not define", u.name)
		}
	}
}
