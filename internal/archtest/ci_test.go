package archtest

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A script that runs nothing passes, too.
func TestCI_RunsLintAndBothTestCommands(t *testing.T) {
	script := readPage(t, ".ci", "run")
	assert.Contains(t, script, " make lint\n")
	assert.Contains(t, script, " make test\n")
	assert.Contains(t, script, " make integration\n")
}
