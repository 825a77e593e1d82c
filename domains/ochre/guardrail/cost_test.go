package guardrail

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// endingContext ends after a number of checks.
type endingContext struct {
	context.Context
	checks int
}

func (c *endingContext) Err() error {
	c.checks--
	if c.checks < 0 {
		return context.Canceled
	}
	return nil
}

func TestCustomFind_StopsWithinOneMatch(t *testing.T) {
	pattern, err := compile(`.{9}b`)
	require.NoError(t, err)
	text := strings.Repeat("a", 1000) + "b"
	assert.Len(t, pattern.find(t.Context(), text), 1)
	assert.Empty(t, pattern.find(&endingContext{Context: t.Context(), checks: 10}, text))
}
