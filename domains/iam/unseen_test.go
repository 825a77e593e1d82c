package iam

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

func TestUnseen_IsAnOutageWithoutEffect(t *testing.T) {
	for _, cause := range []error{ErrNotReady, kvsync.ErrUnavailable, kvsync.ErrUnknownOutcome} {
		assert.ErrorIs(t, unseen(cause), kvsync.ErrUnavailable, cause)
		assert.NotErrorIs(t, unseen(cause), kvsync.ErrUnknownOutcome, cause)
	}
}
