package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

// sandbox is a small repository for the runner.
type sandbox struct {
	t    *testing.T
	root string
}

func newSandbox(t *testing.T, files map[string]string) sandbox {
	changed := []string{"GOFLAGS", "CGO_ENABLED", "PATH", "GORACE", suite.StrictVariable, process.RunVariable}
	for _, name := range changed {
		t.Setenv(name, os.Getenv(name)) // the runner changes them
	}
	for _, name := range overrides {
		t.Setenv(name, "")
	}
	signalDelay = 0
	s := sandbox{t, t.TempDir()}
	s.write("go.mod", "module example.test\n\ngo 1.26\n")
	s.write(".gitignore", ".tools\n")
	s.write("tests/doc.go", "package tests\n")
	for name, text := range files {
		s.write(name, text)
	}
	git := exec.Command("sh", "-ec", "git init -q; git add .; git -c user.name=t -c user.email=t@t commit -qm t")
	git.Dir = s.root
	out, err := git.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return s
}

func (s sandbox) write(name, text string) {
	file := filepath.Join(s.root, name)
	require.NoError(s.t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(s.t, os.WriteFile(file, []byte(text), 0o644))
}

func (s sandbox) read(name string) string {
	text, err := os.ReadFile(filepath.Join(s.root, name))
	require.NoError(s.t, err)
	return string(text)
}

func (s sandbox) run(want int, args ...string) string {
	s.t.Helper()
	var out strings.Builder
	status, err := run(s.t.Context(), s.root, args, &out)
	if err != nil {
		out.WriteString(err.Error())
	}
	require.Equal(s.t, want, status, out.String())
	return out.String()
}

func (s sandbox) list(args ...string) []string {
	s.t.Helper()
	return regexp.MustCompile(`(?m)^\S+`).FindAllString(s.run(0, append(args, "-list")...), -1)
}

func variant(name string, lines ...string) string {
	return "[[variant]]\nname = '" + name + "'\ntier = 'e2e'\ntimeout = '1m'\n" + strings.Join(lines, "\n") + "\n"
}

func shell(name, script string) string { return variant(name, "command = ['sh', '-c', '"+script+"']") }

func TestRun_ContinuesAfterFailuresAndLabelsThem(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": variant("fails", "run = 'Good|Bad'") + variant("flaky", "run = 'Flaky'") +
			variant("empty", "run = 'Skipped'") + variant("good", "run = 'Good'"),
		"tests/e2e/a/a_test.go": `package a
import ("os"; "testing")
func TestGood(t *testing.T) { t.Log("nothing to see") }
func TestBad(t *testing.T) { t.Run("part", func(t *testing.T) { t.Error("seed 42") }) }
func TestSkipped(t *testing.T) { t.SkipNow() }
func TestFlaky(t *testing.T) {
	if os.Mkdir("../../../.tools/tried", 0o755) == nil {
		os.WriteFile(t.ArtifactDir()+"/n1.log", nil, 0o644)
		t.Fail()
	}
}`,
	})
	out := s.run(exitFailed, "-tier", "e2e")
	assert.Regexp(t, `(?m)^FAIL +a:fails .*: TestBad$`, out)
	assert.Regexp(t, `(?m)^FLAKY +a:flaky .*: TestFlaky$`, out)
	assert.Regexp(t, `(?m)^FAIL +a:empty .*: no test ran`, out)
	assert.Contains(t, out, "seed 42")
	assert.NotContains(t, out, "nothing to see")
	assert.Contains(t, out, "units: 1 passed, 3 failed")
	assert.NotContains(t, s.read(".tools/artifacts/a-fails/rerun/output.log"), "TestGood")
	kept, err := exec.Command("find", filepath.Join(s.root, ".tools/artifacts/a-flaky/_artifacts")).Output()
	require.NoError(t, err)
	assert.Contains(t, string(kept), "n1.log", "the log of the failed attempt is kept")
	assert.Regexp(t, `(?m)^\| a:flaky \| flaky \| [0-9a-f]{8} \|`, s.read(tableFile))
	assert.Equal(t, []string{"a:fails", "a:flaky", "a:empty"}, s.list("-resume"))
}

// onOutput calls a function when a run prints a text.
type onOutput struct {
	text string
	call func()
}

func (o onOutput) Write(line []byte) (int, error) {
	if strings.Contains(string(line), o.text) {
		o.call()
	}
	return len(line), nil
}

func TestRun_ResumesAfterInterruptionAndOnAnotherMachine(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": "covers = ['docs']\n" + shell("one", "echo >>../../../.tools/count"),
		"tests/e2e/b/suite.toml": shell("two", "true"),
		"docs/page.md":           "",
	})
	ctx, cancel := context.WithCancel(t.Context())
	_, err := run(ctx, s.root, []string{"-tier", "e2e", "-jobs", "1"}, onOutput{"run    b:two", cancel})
	require.ErrorContains(t, err, "interrupted")
	assert.Contains(t, s.read(tableFile), "| b:two | not run |")

	s.write(historyFile, s.read(historyFile)+"\n{\"unit\":\"b:tw")
	assert.Contains(t, s.run(0, "-tier", "e2e", "-resume"), "ok     b:two")
	assert.Equal(t, "\n", s.read(".tools/count"))

	require.NoError(t, os.RemoveAll(filepath.Join(s.root, ".tools")))
	s.write(tableFile, strings.ReplaceAll(s.read(tableFile), "\n", "\r\n"))
	assert.Empty(t, s.list("-resume"))
	s.write("docs/page.md", "changed")
	assert.Equal(t, []string{"a:one"}, s.list("-resume"))
	assert.Empty(t, s.list("-missing"))
}

func TestRun_DoesNotRecordResultsOfOtherInputs(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": shell("edits", "echo >>input"),
		"tests/e2e/b/suite.toml": shell("plain", "true"),
	})
	assert.Contains(t, s.run(0, "-only", "edits"), "not recorded: its sources have changed")
	t.Setenv("CURRENT_BINARY", "other")
	assert.Contains(t, s.run(0, "-only", "plain"), "not recorded: CURRENT_BINARY is set")
	t.Setenv("CURRENT_BINARY", "")
	assert.Equal(t, []string{"a:edits", "b:plain"}, s.list("-missing"))
}

func TestRun_GeneratedFilesAreNotInputs(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": shell("builds", "mkdir build; touch build/out out.log"),
		"tests/e2e/a/.gitignore": "build/\n*.log\n",
	})
	assert.NotContains(t, s.run(0, "-only", "builds"), "not recorded")
	assert.Empty(t, s.list("-resume"))
}

func TestCommand_InterruptsDescendants(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	// The shell stands in for "go test", which waits for its child and does not pass the signal on.
	cmd := command(ctx, "sh", "-c", `trap : INT; sh -c "echo started; exec sleep 600"; echo "child: $?"`)
	var lines []string
	_ = runLines(cmd, func(line []byte) {
		lines = append(lines, string(line))
		cancel()
	})
	assert.Equal(t, []string{"started\n", "child: 130\n"}, lines)
}

func TestRun_BudgetStartsWithStalestAndSkipsWhatDoesNotFit(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"tests/e2e/a/suite.toml": shell("recent", "true") + shell("old", "true") + shell("long", "true") +
			shell("new", "true"),
		tableFile: "| a:recent | pass | c | 2020-03-01 00:00:00 | 1s | 0.0 | i |\n" +
			"| a:old | pass | c | 2020-02-01 00:00:00 | 1s | 0.0 | i |\n" +
			"| a:long | pass | c | 2020-01-01 00:00:00 | 2h0m0s | 0.0 | i |\n",
	})
	out := s.run(0, "-tier", "e2e", "-budget", "1h")
	started := regexp.MustCompile(`(?m)^run .*`).FindAllString(out, -1)
	assert.Equal(t, []string{"run    a:new", "run    a:old", "run    a:recent"}, started)
	assert.Contains(t, out, "not started within the budget of 1h0m0s: a:long\n")
}

func TestSelection_ChangesAndShards(t *testing.T) {
	s := newSandbox(t, map[string]string{
		"cmd/spinifex/main.go":   "package main\nimport _ \"example.test/domains/a\"\n",
		"domains/a/a.go":         "package a\n",
		"domains/b/b.go":         "package b\n",
		"domains/b/b_test.go":    "package b\nimport _ \"example.test/domains/a\"\n",
		"foundation/f/f.go":      "package f\n",
		"tests/e2e/a/suite.toml": "covers = ['domains/a']\n" + variant("full"),
		"tests/e2e/b/suite.toml": "covers = ['domains/b']\n" + variant("full"),
	})
	assert.Equal(t, []string{"b:full"}, s.list("-shard", "2/2"))
	assert.Equal(t, []string{"b:full"}, s.list("-shard", "2/9223372036854775807"))
	assert.Equal(t, []string{"b:full"}, s.list("-only", "^b", "-only", "full"))
	assert.Empty(t, s.list("-changed", "HEAD"))

	s.write("domains/a/a_test.go", "package a\n")
	assert.Equal(t, "./domains/a\n", s.run(0, "-changed", "HEAD", "-packages"))
	assert.Empty(t, s.list("-changed", "HEAD"))

	s.write("domains/a/new.go", "package a\n")
	assert.Equal(t, "./cmd/spinifex\n./domains/a\n./domains/b\n", s.run(0, "-changed", "HEAD", "-packages"))
	assert.Equal(t, []string{"a:full"}, s.list("-changed", "HEAD"))

	s.write("foundation/f/f.go", "package f // changed\n")
	assert.Equal(t, []string{"a:full", "b:full"}, s.list("-changed", "HEAD"))
}

func TestRun_RejectsBadInput(t *testing.T) {
	s := newSandbox(t, map[string]string{"tests/e2e/a/suite.toml": shell("one", "true")})
	assert.Contains(t, s.run(exitUsage), "select units")
	assert.Contains(t, s.run(exitUsage, "-only", "typo"), "no unit matches")
	assert.Contains(t, s.run(exitUsage, "-tier", "e2"), "test, integration or e2e")
	assert.Contains(t, s.run(exitUsage, "-tier", "e2e", "-shard", "3/2"), "want I/N")
	for text, want := range map[string]string{
		"roots = true":                                     "unknown keys",
		variant("one") + variant("one"):                    "used twice",
		strings.Replace(variant("one"), "1m", "31m", 1):    "at most 30m",
		strings.Replace(variant("one"), "e2e", "daily", 1): "the tier must be",
	} {
		s.write("tests/e2e/a/suite.toml", text)
		assert.Contains(t, s.run(exitUsage, "-list"), want)
	}
}
