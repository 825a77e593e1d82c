package iam

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestDirectory_SkippedWrite(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		bucket := kvstore.Open(js, Bucket)
		put := func(key string) kvstore.Change {
			rev := testkit.Must(bucket.Put(t.Context(), key, []byte("value")))(t)
			return kvstore.Change{Entry: kvstore.Entry{Key: key, Rev: rev}}
		}
		d := NewDirectory(bucket, newSealer(t), nil)
		f := &following{d: d}
		f.begin()
		f.step(put("key"))
		f.step(kvstore.Change{Ready: true})
		require.NoError(t, d.catchUp(t.Context()))

		put("key") // the watch skips this write
		last := put("other")
		done := make(chan error, 1)
		go func() { done <- d.catchUp(t.Context()) }()
		synctest.Wait()
		replacement := put("key")
		f.step(last)
		synctest.Wait()
		assert.Empty(t, done, "the view still has the first value")
		f.step(replacement)
		require.NoError(t, <-done)
	})
}
