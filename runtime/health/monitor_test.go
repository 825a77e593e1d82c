package health

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

func monitorOf(find func(context.Context) ([]domainapi.Problem, error)) *Monitor {
	return NewMonitor([]domainapi.HealthCheck{{Name: "test.things", Find: find}})
}

func checkOnce(t *testing.T, m *Monitor) Result {
	t.Helper()
	results, err := m.Check(t.Context())
	require.NoError(t, err)
	require.Len(t, results, 1)
	return results[0]
}

func TestMonitor_GracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := true
		var failure error
		m := monitorOf(func(context.Context) ([]domainapi.Problem, error) {
			if !broken || failure != nil {
				return nil, failure
			}
			return []domainapi.Problem{{Resource: "a", Severity: domainapi.Critical, Grace: time.Minute}}, nil
		})
		assert.Equal(t, domainapi.Notice, checkOnce(t, m).Problems[0].Severity)

		<-time.After(time.Minute)
		failure = errors.New("store unavailable")
		assert.Equal(t, "store unavailable", checkOnce(t, m).Error)
		failure = nil
		assert.Equal(t, domainapi.Critical, checkOnce(t, m).Problems[0].Severity, "the grace period continues")

		broken = false
		assert.Empty(t, checkOnce(t, m).Problems)
		broken = true
		assert.Equal(t, domainapi.Notice, checkOnce(t, m).Problems[0].Severity, "a new problem has a new grace period")
	})
}

func TestMonitor_UncheckedIsNotHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := monitorOf(func(ctx context.Context) ([]domainapi.Problem, error) {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		})
		assert.NotEmpty(t, (*m.latest.Load())[0].Error, "before the first run")
		assert.Equal(t, "not finished within 10s", checkOnce(t, m).Error)
	})
}

func TestMonitor_ManyProblems(t *testing.T) {
	m := monitorOf(func(context.Context) ([]domainapi.Problem, error) {
		var problems []domainapi.Problem
		for i := range 100_000 {
			problems = append(problems, domainapi.Problem{Resource: fmt.Sprint(i), Severity: domainapi.Warning})
		}
		worst := domainapi.Problem{Resource: "z", Severity: domainapi.Critical, Detail: "is\n\x1b[2Jdown"}
		return append(problems, worst), nil
	})
	result := checkOnce(t, m)
	assert.Equal(t, map[domainapi.Severity]int{domainapi.Warning: 100_000, domainapi.Critical: 1}, result.Counts)
	require.Len(t, result.Problems, maxListed)
	assert.Equal(t, "is  [2Jdown", result.Problems[0].Detail, "the worst comes first, without control characters")
}
