package diskguard

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/node"
)

func TestFollower_AsksOnlyWhenUsedOrShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		f := NewFollower(func(context.Context) (node.Disk, error) {
			return node.Disk{Size: 300 << 20, Free: requests.Add(1) * 30 << 20, Reserve: 30 << 20}, nil
		})
		go func() { _ = f.Run(t.Context()) }()
		time.Sleep(time.Hour)
		assert.Zero(t, requests.Load())
		f.Disk()
		time.Sleep(time.Hour)
		assert.EqualValues(t, 3, requests.Load(), "the third measurement has room")
		assert.False(t, isShort(f.Disk()))
	})
}
