package cloudwatch

import (
	"testing"

	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestMetrics(t *testing.T) {
	const seriesLimit = "SPINIFEX_CLOUDWATCH_MAX_SERIES=600"
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{seriesLimit}})
	for name, test := range map[string]func(*testing.T, *cloud.Node){
		"Tour":             tour,
		"JSONProtocol":     jsonProtocol,
		"SeriesLimit":      seriesLimitAndPages,
		"Permissions":      permissions,
		"Prometheus":       prometheusScrape,
		"HealthCheck":      healthCheckFollowsAlarm,
		"DeploymentAlarms": deploymentRollsBack,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, node.As(t, node.CreateAccount(name)))
		})
	}
}

// must returns the output of a call that has to succeed: must(call())(t).
func must[T any](out T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return out
	}
}

// errorOf drops the output of a call.
func errorOf[T any](_ T, err error) error { return err }

func assertCode(t *testing.T, want string, err error) {
	t.Helper()
	var failure awserr.Error
	if assert.ErrorAs(t, err, &failure, "want %s", want) {
		assert.Equal(t, want, failure.Code(), failure.Message())
	}
}
