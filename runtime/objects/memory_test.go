package objects

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/bounds"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

func TestReserveMemory_LeavesRoomForOtherOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{uploadShares: bounds.NewBudget(3 * streamMemory)}
		reserve := func(account string) error {
			_, err := s.reserveMemory(memorylimit.WithOwner(t.Context(), account), engine{}, "s3/key", 1)
			return err
		}
		assert.NoError(t, reserve("busy"))
		assert.NoError(t, reserve("busy"))
		assert.ErrorIs(t, reserve("busy"), objectstore.ErrUnavailable)
		assert.NoError(t, reserve("quiet"))
	})
}
