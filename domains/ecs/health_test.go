package ecs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

func (r *rig) problems() []domainapi.Problem {
	problems, err := r.daemons[0].Domain().Health[0].Find(r.t.Context())
	require.NoError(r.t, err)
	return problems
}

func TestHealth_ServiceWithoutTasks(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.do("CreateService", `"serviceName":"web","taskDefinition":"crashing","desiredCount":3,NETWORK`)
		r.pass(time.Minute)
		problems := r.problems()
		require.Len(t, problems, 1)
		assert.Equal(t, "ECS service default/web", problems[0].Resource)
		assert.Contains(t, problems[0].Detail, "has 0 of 3 tasks running")
		assert.Equal(t, domainapi.Critical, problems[0].Severity)
		assert.Zero(t, problems[0].Grace)

		r.do("DeleteService", `"service":"web","force":true`)
		assert.Empty(t, r.problems())
	})
}

func TestHealth_ServiceThatDoesNotFit(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.serve(8)
		assert.Empty(t, r.problems())
		r.update(`"desiredCount":9`)
		r.pass(time.Minute)
		problems := r.problems()
		require.Len(t, problems, 1)
		assert.Contains(t, problems[0].Detail, "has 8 of 9 tasks running")
		assert.Equal(t, domainapi.Warning, problems[0].Severity)
	})
}

func TestHealth_RollingDeploymentIsNoProblem(t *testing.T) {
	onRig(t, 2, func(t *testing.T, r *rig) {
		r.serve(5, `"deploymentConfiguration":{"minimumHealthyPercent":50,"maximumPercent":100}`)
		r.agents.resetExtremes()
		r.update(`"taskDefinition":"better"`)
		for range 30 {
			r.pass(time.Second)
			require.Empty(t, r.problems())
		}
		assert.EqualValues(t, 3, r.agents.fewest.Load(), "the deployment did go below the desired count")
	})
}
