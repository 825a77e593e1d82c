package machines

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func withCheck(work api.Work, state api.CheckState) func(*api.Offer) {
	return func(o *api.Offer) {
		o.Checks = []api.Check{{Work: work, State: state, Cause: "the cause", Remedy: "the remedy"}}
	}
}

func TestPlacement_AvoidsBrokenAndSuspectNodes(t *testing.T) {
	onPlane(t, 3, func(t *testing.T, p *plane) {
		p.beat("n1", withCheck(api.WorkInstances, api.CheckBroken))
		p.beat("n2", withCheck(api.WorkVolumes, api.CheckSuspect))
		p.beat("n3", withCheck(api.WorkTasks, api.CheckBroken))
		var nodes []string
		for i := range 8 {
			nodes = append(nodes, p.ensure(small("m", i)).Node)
		}
		assert.Equal(t, []string{"n3", "n3", "n3", "n3", "n2", "n2", "n2", "n2"}, nodes)
		_, err := p.Ensure(t.Context(), tenant, small("last"))
		require.ErrorIs(t, err, api.ErrNoCapacity)
		assert.ErrorContains(t, err, "node n1 cannot start instances or appliances: the cause")

		p.beat("n1", withCheck(api.WorkReplicated, api.CheckBroken))
		withVolume := small("last")
		withVolume.Volumes = []api.VolumeMount{{Name: "vol-new", Root: true}}
		_, err = p.Fits(t.Context(), withVolume, 1)
		assert.ErrorContains(t, err, "node n1 cannot attach replicated volumes: the cause")
		assert.Equal(t, "n1", p.ensure(small("last")).Node)
	})
}

func TestHealth_BrokenHosts(t *testing.T) {
	onPlane(t, 3, func(t *testing.T, p *plane) {
		p.beat("n1", withCheck(api.WorkTasks, api.CheckBroken))
		p.beat("n2", withCheck(api.WorkEncrypted, api.CheckNotSetUp))
		p.beat("n3", func(o *api.Offer) { o.RBDFault = "rbd is not installed" })
		problems, err := p.findBrokenHosts(t.Context())
		require.NoError(t, err)
		assert.Equal(t, []domainapi.Problem{{
			Resource: "node n1 (tasks)",
			Severity: domainapi.Critical,
			Detail:   "cannot start tasks: the cause",
			Remedy:   "the remedy",
		}}, problems)
	})
}

func TestHostProblems_EarlierReleaseWithoutCephClient(t *testing.T) {
	problems := hostProblems(api.Node{Name: "n1", Offer: api.Offer{RBDFault: "rbd is not installed"}}, true)
	require.Len(t, problems, 1)
	assert.Equal(t, "cannot attach replicated volumes: rbd is not installed", problems[0].Detail)
}
