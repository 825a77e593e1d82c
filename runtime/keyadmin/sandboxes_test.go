package keyadmin

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/status/survey"
)

func TestExplainSandboxLag(t *testing.T) {
	process := survey.ProcessInfo{Process: "n1/agent", Keys: &survey.ProcessKeys{OutdatedSandboxes: 3}}
	err := explainSandboxLag(&lagError{process: process})
	assert.ErrorContains(t, err, "n1/agent still has function sandboxes with the old credentials or CAs (3)")
	assert.Equal(t, context.Canceled, explainSandboxLag(context.Canceled))
}
