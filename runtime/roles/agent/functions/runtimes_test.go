package functions

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

type failingSource struct {
	present  []string
	attempts int
}

func (s *failingSource) PresentRuntimes() []string { return s.present }

func (s *failingSource) FetchRuntime(context.Context, string) error {
	s.attempts++
	return errors.New("no\nmirror")
}

func TestRuntimes_RetriesFailedBuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &failingSource{}
		r := NewRuntimes(source, slog.New(slog.DiscardHandler))
		demand := lambdaapi.RuntimeDemand{"python": time.Now()}
		attemptsAfter := func(pause time.Duration) int {
			<-time.After(pause)
			r.Prepare(t.Context(), demand)
			synctest.Wait()
			return source.attempts
		}
		assert.Equal(t, 1, attemptsAfter(0))
		assert.Equal(t, lambdaapi.RuntimeState{Failure: "no mirror", Demand: demand["python"]}, r.States()["python"])
		assert.Equal(t, 2, attemptsAfter(minBuildPause))
		assert.Equal(t, 2, attemptsAfter(minBuildPause), "the pause doubles")
		demand["python"] = time.Now()
		assert.Equal(t, 3, attemptsAfter(0), "a deployment ends the pause")
		source.present = []string{"python"}
		assert.Equal(t, lambdaapi.RuntimeState{Ready: true}, r.States()["python"])
	})
}
