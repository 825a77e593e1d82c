package wire

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws/models"
)

func TestHeaderMember_AcceptsPythonsBooleans(t *testing.T) {
	member := &models.Ref{Shape: &models.Shape{Type: "boolean"}}
	for text, want := range map[string]any{
		"true": true, "True": true, "false": false, "False": false, "yes": unreadable{"yes", "true or false"},
	} {
		got, err := headerMember(member, text)
		require.NoError(t, err)
		assert.Equal(t, want, got, text)
	}
}
