package s3

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
)

func TestDeleteObject_FullIndexQueueAnswersSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := btreetest.New()
		s := &Service{index: index.New(kv, index.Options{})}
		id, err := s.index.Create(t.Context())
		require.NoError(t, err)
		_, err = s.index.Put(t.Context(), id, index.Unversioned, index.Object{Key: "kept"}, nil)
		require.NoError(t, err)
		deleteKey := func(key string) error {
			r := &request{call: &aws.Call{}, bucket: &bucket{Name: "busy", ID: id}}
			_, err := s.deleteObject(t.Context(), r, &api.DeleteObjectRequest{Key: &key})
			return r.explain(err)
		}

		stalled := make(chan struct{})
		kv.Before = func(bool) error { <-stalled; return nil }
		var waiting errgroup.Group
		const queueLength = 4096
		for i := range 1 + queueLength {
			waiting.Go(func() error { return deleteKey(fmt.Sprint(i)) })
			if i == 0 {
				synctest.Wait() // it is being committed, and so has left the queue
			}
		}
		synctest.Wait()

		refusal, ok := errors.AsType[*aws.Error](deleteKey("kept"))
		close(stalled)
		require.True(t, ok)
		assert.Equal(t, "SlowDown", refusal.Code)
		assert.Equal(t, http.StatusServiceUnavailable, refusal.Status)
		require.NoError(t, waiting.Wait(), "the queued requests succeed")
		_, err = s.index.Get(t.Context(), id, "kept", "")
		require.NoError(t, err, "the refused request changed nothing")
		assert.NoError(t, deleteKey("kept"))
	})
}
