package fault

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPoint_IgnoresVariableWithoutInjector(t *testing.T) {
	t.Setenv("SPINIFEX_FAULT", "here=exit")
	assert.Equal(t, t.Context(), Point(t.Context(), "here"))
	t.Setenv("SPINIFEX_FAULT", "here=on")
	assert.False(t, On("here"))
}
