package awsingress

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

func TestMemory_LargeRequestsWaitForTheirAccount(t *testing.T) {
	const sent = 12
	large := func(account string) request {
		q := identityOf(account)
		q.body += "&Padding=" + strings.Repeat("x", 200<<10)
		return q
	}
	r, release := newAccountsRig(t, func(*Options) {})
	r.memory[forInput] = newBudget(9 << 20)
	answers := r.sendMany(t, sent, large("busy"))
	waitForCounts(t, r.pools.bodies, sent, 0)
	waitForCounts(t, r.pools.daemon, 9, 0)
	assert.Equal(t, http.StatusOK, r.send(t, large("quiet")).status)
	close(release)
	for range sent {
		assert.Equal(t, http.StatusOK, (<-answers).status)
	}
}

func TestMemory_ExpensiveOperationsExist(t *testing.T) {
	all, err := loadServices(nil, nil)
	require.NoError(t, err)
	for name := range handlerMiB {
		require.NotEmpty(t, all.bySigning[name[0]], name)
		codec, err := all.bySigning[name[0]][0].load()
		require.NoError(t, err)
		assert.NotNil(t, codec.Model().Operations[name[1]], name)
	}
}

func TestDispatch_OnlyReadsEndWithTheClient(t *testing.T) {
	r := newRig(t, nil)
	r.handle = func(ctx context.Context, _ *aws.Call, _ aws.Operation, _ any) (any, error) { return nil, ctx.Err() }
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for mutating, want := range map[bool]error{false: context.Canceled, true: nil} {
		x := newExchange(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil), time.Now())
		x.call = &aws.Call{}
		x.op = &aws.Operation{Mutating: mutating}
		assert.Equal(t, want, r.dispatch(gone, x))
	}
}

// deadlineRecorder keeps the last read deadline.
type deadlineRecorder struct {
	http.ResponseWriter
	deadline time.Time
}

func (w *deadlineRecorder) SetReadDeadline(deadline time.Time) error {
	w.deadline = deadline
	return nil
}

func newPost(w http.ResponseWriter) *exchange {
	return newExchange(w, httptest.NewRequest(http.MethodPost, "/", nil), time.Now())
}

func TestMemory_BodiesHoldWhatHasArrived(t *testing.T) {
	const limit, sent = 67 << 20, 2<<20 - 1
	r := newRig(t, nil)
	for _, declared := range []int64{-1, limit} {
		w := &deadlineRecorder{ResponseWriter: httptest.NewRecorder()}
		x := newPost(w)
		_, err := r.readReserved(t.Context(), x, forBody, strings.NewReader(strings.Repeat("x", sent)), declared, limit)
		require.NoError(t, err)
		assert.EqualValues(t, 2<<20, r.memory[forBody].used)
		assert.WithinRange(t, w.deadline, x.received, time.Now().Add(bodyStepTime))
		x.releaseMemory(forBody)
	}
}

func TestMemory_UploadsBeyondTheBudgetAllFinish(t *testing.T) {
	const size, uploads = 2 << 20, 12
	r := newRig(t, nil)
	r.memory[forBody] = newBudget(3 * size)
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error)
		for range uploads {
			body, sender := io.Pipe()
			go func() {
				defer sender.Close()
				for range size / bodyStep {
					<-time.After(100 * time.Millisecond)
					_, _ = sender.Write(make([]byte, bodyStep))
				}
			}()
			go func() {
				defer body.Close()
				x := newPost(httptest.NewRecorder())
				_, err := r.readReserved(t.Context(), x, forBody, body, size, size)
				<-time.After(3 * time.Second) // within maxMemoryWait even if they run one at a time
				x.releaseMemory(forBody)
				results <- err
			}()
		}
		for range uploads {
			assert.NoError(t, <-results)
		}
	})
	assert.Empty(t, r.memory[forBody].owners)
}

func TestBudget_OneOwnerUsesAllAndOthersGoNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(80)
		var claims []*claim
		for _, owner := range []string{"busy", "busy", "busy", "quiet"} {
			c := b.newClaim(owner, 40)
			claims = append(claims, c)
			go c.growTo(t.Context(), 40)
			synctest.Wait()
		}
		assert.Equal(t, map[string]int64{"busy": 80}, b.owners)
		claims[0].release()
		assert.Equal(t, map[string]int64{"busy": 40, "quiet": 40}, b.owners)
	})
}

func TestMemory_SitesReserveTheirBodies(t *testing.T) {
	const size = 512 << 10
	r := newSiteRig(t)
	r.memory[forSite] = newBudget(siteCopies * size)
	post := func(ctx context.Context) int {
		body := strings.NewReader(strings.Repeat("x", size))
		return r.visit(httptest.NewRequestWithContext(ctx, http.MethodPost, "http://id.apps.r-1.test/", body)).Code
	}
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	second := 0
	r.opts.Sites.All[0].Serve = func(w http.ResponseWriter, q *http.Request, visit hosted.Visit) {
		if _, err := visit.Gate.ReadBody(size); err != nil {
			w.WriteHeader(clientError(err).Status)
		} else if q.Context().Err() == nil {
			second = post(expired)
		}
	}
	assert.Equal(t, http.StatusOK, post(t.Context()))
	assert.Equal(t, http.StatusTooManyRequests, second)
	assert.Zero(t, r.memory[forSite].used)
}

func TestMemory_ModelRequestsStayReserved(t *testing.T) {
	r := newRig(t, nil)
	x := newPost(httptest.NewRecorder())
	x.scope.Service = "bedrock"
	x.service = &service{name: "bedrock"}
	x.call = &aws.Call{Account: "a"}
	x.op = &aws.Operation{Transfers: true}
	x.body = []byte("[" + strings.Repeat("0,", 10_000) + "0]")
	require.NoError(t, r.reserveInput(t.Context(), x))
	require.NoError(t, r.beginTransfer(t.Context(), x))
	held := r.memory[forModel].used
	assert.Greater(t, held, int64(10_000*valueBytes))
	require.NoError(t, gate{r.Pipeline, newPost(httptest.NewRecorder())}.ReserveModelRequest(t.Context(), x.body))
	assert.Equal(t, 2*held, r.memory[forModel].used)
}

func TestQuery_TooManyParametersNameTheLimit(t *testing.T) {
	q := identityRequest()
	q.body += strings.Repeat("&a=b", 49_999)
	assert.Contains(t, newRig(t, nil).send(t, q).body, "more than 50000 parameters")
}
