package elbv2

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

func TestHealth_FailedLoadBalancer(t *testing.T) {
	withRig(t, func(r *rig) {
		r.step("DeleteLoadBalancer LoadBalancerArn: $alb")
		find := r.Domain().Health[0].Find
		problems, err := find(r.t.Context())
		require.NoError(r.t, err)
		require.Len(r.t, problems, 1)
		assert.Greater(r.t, problems[0].Grace, provisionTime, "a new one has time to start")

		l := r.lead(1)
		r.settle(l)
		<-time.After(time.Minute)
		r.settle(l)
		problems, err = find(r.t.Context())
		require.NoError(r.t, err)
		require.Len(r.t, problems, 1)
		assert.Equal(r.t, "is unavailable in all zones: r-1a: the appliance is failed", problems[0].Detail)
		assert.Equal(r.t, domainapi.Critical, problems[0].Severity)
		assert.Zero(r.t, problems[0].Grace)
	})
}
