package archtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The Go linters run in the background, where a failure is easily lost.
func TestCI_RunsEachTargetOnceAndFailsWithIt(t *testing.T) {
	lint := regexp.MustCompile(`(?m)^lint: ([^#]+)`).FindStringSubmatch(readPage(t, "Makefile"))
	require.NotNil(t, lint)
	targets := append(strings.Fields(lint[1]), "test", "integration")
	recipe := `@echo "ran $@"; [ $@ != "$$FAILING" ]`
	root := t.TempDir()
	for name, content := range map[string]string{
		"Makefile":          fmt.Sprintf("%s\n%s:\n\t%s\n", lint[0], strings.Join(targets, " "), recipe),
		".ci/run":           readPage(t, ".ci", "run"),
		"scripts/when-idle": readPage(t, "scripts", "when-idle"),
	} {
		path := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o755))
	}
	run := func(failing string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(root, ".ci", "run"))
		cmd.Env = append(os.Environ(), "MAKEFLAGS=", "FAILING="+failing)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	out, err := run("")
	require.NoError(t, err, out)
	for _, target := range targets {
		assert.Equal(t, 1, strings.Count(out, "ran "+target+"\n"), target)
	}
	for _, target := range []string{"lint-go", "lint-python", "integration"} {
		out, err := run(target)
		assert.Error(t, err, target)
		assert.Contains(t, out, "ran "+target+"\n")
	}
}

func TestCI_HostedWorkflowOnlyCallsMake(t *testing.T) {
	workflow := readPage(t, ".github", "workflows", "ci.yml")
	matrix := regexp.MustCompile(`target: \[(.*)\]`).FindStringSubmatch(workflow)
	require.NotNil(t, matrix)
	var targets []string
	for _, step := range regexp.MustCompile(`\brun: (?:sudo env \S+ )?(.*)`).FindAllStringSubmatch(workflow, -1) {
		target, ok := strings.CutPrefix(step[1], "make ")
		require.True(t, ok, step[0])
		target = strings.Replace(target, "${{ matrix.target }}", matrix[1], 1)
		targets = append(targets, strings.Split(target, ", ")...)
	}
	assert.Contains(t, workflow, "RELEASE_TAG: ${{ github.ref_name }}")
	assert.Subset(t, targets, []string{"lint", "test", "integration", "audit", "release"})
	for _, target := range targets {
		assert.Contains(t, readPage(t, "Makefile"), "\n"+target+":")
	}
}
