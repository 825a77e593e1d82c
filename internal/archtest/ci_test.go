package archtest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A script that runs nothing passes, too.
func TestCI_RunsLintAndBothTestCommands(t *testing.T) {
	script := readPage(t, ".ci", "run")
	assert.Contains(t, script, " make lint\n")
	assert.Contains(t, script, " make test\n")
	assert.Contains(t, script, " make integration\n")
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
