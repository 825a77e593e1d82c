package objects

import (
	"os"
	"runtime/debug"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/bounds"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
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

func TestReserveMemory_UnderALimitOf2GiB(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1638 << 20))
	synctest.Test(t, func(t *testing.T) {
		parallel := func(size int64, environ ...string) int {
			source := config.Source{File: os.DevNull, Environ: environ, Host: config.Host{Root: true, Hostname: "n"}}
			s := New(testkit.Must(config.Load(source))(t), func(string) *kvstore.Bucket { return nil })
			var e engine
			e.spec.Kind = S3
			for n := 0; ; n++ {
				if _, err := s.reserveMemory(t.Context(), e, "s3/key", size); err != nil {
					return n
				}
			}
		}
		assert.GreaterOrEqual(t, parallel(8<<20), 10, "the AWS CLI's parts")
		assert.GreaterOrEqual(t, parallel(1<<30), 5, "Docker's layers")
		assert.Equal(t, 31, parallel(1<<30, "SPINIFEX_OBJECTS_UPLOAD_MEMORY_MIB=512"))
	})
}
