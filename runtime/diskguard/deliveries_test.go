package diskguard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
)

func TestDeliveries_HourOfRetriesDoesNotFillDisk(t *testing.T) {
	const size = 100 << 10
	for _, deliver := range []func(*rig, string) bool{
		func(r *rig, account string) bool { return r.HasRoomForObject(account, size) },
		func(r *rig, account string) bool { return r.HasRoomForDelivery(account, size) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(74 << 20)
			for range 3600 {
				if deliver(r, "flood") {
					r.space.Free -= size
				}
				time.Sleep(time.Second)
			}
			assert.False(t, r.space.Full())
			assert.True(t, deliver(r, "quiet"))
			assert.True(t, r.HasRoom("flood", 1000))
		})
	}
}

func TestWrapDeliveries_SeparateAllowance(t *testing.T) {
	r := newRig(29 << 20)
	require.False(t, r.HasRoom("a", 100<<20))
	done := func(context.Context, *aws.Call, any) (any, error) { return nil, nil }
	put := r.WrapDeliveries([]aws.Operation{{Service: "s3", Name: "PutObject", Handler: done}})[0].Handler
	in := &s3.PutObjectRequest{ContentLength: new(int64(200 << 10))}
	for range 9 {
		_, err := put(t.Context(), &aws.Call{Account: "a"}, in)
		require.NoError(t, err)
	}
	_, err := put(t.Context(), &aws.Call{Account: "a"}, in)
	assert.ErrorContains(t, err, "InsufficientCapacity")
}
