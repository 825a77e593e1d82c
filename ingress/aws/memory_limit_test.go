package awsingress

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
)

// largestUpload is the size of a request with Lambda's largest zip file.
const largestUpload = 70_167_211

// newLimitedRig returns a rig with the budgets of a process that is limited to 2 GiB.
func newLimitedRig(t *testing.T) *rig {
	r := newRig(t, nil)
	r.memory = newMemoryBudgets(memorylimit.Divide(2<<30, true))
	return r
}

func TestMemory_OverdraftsAreWithinTheBudgets(t *testing.T) {
	sizes := memorylimit.Divide(2<<30, true)
	var sum int64
	for kind, b := range newMemoryBudgets(sizes) {
		overdraft := b.newClaim("", 0).overdraft
		if kind == forSite {
			overdraft = b.total * nestedPercent / 100
		}
		sum += b.total + overdraft
	}
	assert.LessOrEqual(t, sum,
		sizes.Bodies+sizes.Documents+sizes.SiteBodies+sizes.Inputs+sizes.ModelInputs+sizes.Handlers)
}

type writeDeadlineRecorder struct {
	http.ResponseWriter
	deadline time.Time
}

func (w *writeDeadlineRecorder) SetWriteDeadline(deadline time.Time) error {
	w.deadline = deadline
	return nil
}

func TestMemory_TenSlowUploadsAllSucceed(t *testing.T) {
	r := newLimitedRig(t)
	synctest.Test(t, func(t *testing.T) {
		var uploads sync.WaitGroup
		for range 10 {
			uploads.Go(func() {
				w := &writeDeadlineRecorder{httptest.NewRecorder(), time.Now().Add(responseTime)}
				x := newPost(w)
				defer x.releaseMemory(forBody, forInput)
				assert.NoError(t, r.reserve(x, &r.pools.oversized, "terraform"))
				x.memory[forBody] = r.memory[forBody].newClaim("terraform", largestUpload)
				for size := int64(0); size < largestUpload; size += bodyStep {
					if !assert.NoError(t, r.growMemory(t.Context(), x, forBody, size+bodyStep)) {
						return
					}
					<-time.After(10 * time.Millisecond)
				}
				assert.NoError(t, r.reserveMemory(t.Context(), x, forInput, inputCopies*largestUpload))
				<-time.After(15 * time.Second)
				assert.Positive(t, time.Until(w.deadline), "the response can still be written")
			})
		}
		uploads.Wait()
	})
}

func TestMemory_RunningFunctionsCanCallTheAPI(t *testing.T) {
	r := newLimitedRig(t)
	synctest.Test(t, func(t *testing.T) {
		receive := func(size int64) *exchange {
			x := newPost(httptest.NewRecorder())
			x.service = &service{name: "lambda"}
			x.call = &aws.Call{Account: "a"}
			x.op = &aws.Operation{Transfers: true}
			require.NoError(t, r.reserveMemory(t.Context(), x, forBody, size))
			require.NoError(t, r.reserveMemory(t.Context(), x, forInput, inputCopies*size))
			return x
		}
		for range oversizedSlots {
			require.NoError(t, r.beginTransfer(t.Context(), receive(6<<20)))
		}
		assert.Zero(t, receive(largestUpload).memoryWait)
	})
}

func TestMemory_RunningFunctionsCanCallSites(t *testing.T) {
	const size = 10 << 20
	r := newLimitedRig(t)
	synctest.Test(t, func(t *testing.T) {
		b := r.memory[forSite]
		require.True(t, b.newClaim("busy", b.total).growTo(t.Context(), b.total))
		require.True(t, b.newClaim("quiet", b.total/overdraftDivisor).growTo(t.Context(), b.total))
		post := func(from *Origin) error {
			x := newPost(httptest.NewRecorder())
			x.from = from
			_, err := r.readReserved(t.Context(), x, forSite, strings.NewReader(strings.Repeat("x", size)), size, size)
			return err
		}
		assert.ErrorContains(t, post(nil), "Rate exceeded")
		assert.NoError(t, post(&Origin{Machine: "sandbox"}))
	})
}
