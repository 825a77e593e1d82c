package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestHealth_LostNode(t *testing.T) {
	onPlane(t, 2, func(t *testing.T, p *plane) {
		fence := p.fence(MonitorLeaseKey, 1)
		m := &monitor{service: p.Service, fence: fence, log: p.host.Log, heard: map[string]sighting{}}
		pass := func() map[string]domainapi.Problem {
			_, err := m.pass(t.Context())
			require.NoError(t, err)
			problems, err := p.Domain().Health[0].Find(t.Context())
			require.NoError(t, err)
			byNode := map[string]domainapi.Problem{}
			for _, problem := range problems {
				byNode[problem.Resource] = problem
			}
			return byNode
		}
		spec := small("a")
		spec.Placement.Node = "n1"
		p.ensure(spec)
		p.report("a", api.Running)
		require.Empty(t, pass())

		<-time.After(time.Minute)
		assert.Equal(t, domainapi.Notice, pass()["node n1"].Severity, "unreachable, and not yet lost")
		lost := pass()
		assert.Equal(t, domainapi.Critical, lost["node n1"].Severity)
		assert.Equal(t, "is lost, along with machines a", lost["node n1"].Detail)
		assert.Equal(t, domainapi.Notice, lost["node n2"].Severity, "nothing ran there")

		p.beat("n1", func(*api.Offer) {})
		assert.NotContains(t, pass(), "node n1")
	})
}
