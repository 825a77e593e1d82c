package machines

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func TestHealth_TasksWithoutUserNamespaces(t *testing.T) {
	onPlane(t, 3, func(t *testing.T, p *plane) {
		const unisolated = "qemu: not installed; " + lifecycle.UnisolatedTasks + "old kernel"
		p.beat("n1", func(o *api.Offer) { o.Fault = unisolated })
		p.beat("n2", func(o *api.Offer) { o.Fault = "task: old kernel" })
		p.beat("n3", func(o *api.Offer) { o.Fault = "qemu: not installed" })
		var found []string
		for _, check := range p.healthChecks() {
			problems, err := check.Find(t.Context())
			require.NoError(t, err)
			for _, problem := range problems {
				found = append(found, problem.Resource+" "+problem.Detail)
			}
		}
		assert.ElementsMatch(t, []string{
			"node n1 runs ECS tasks without user namespaces, so their root is the host's root: old kernel",
			"node n2 refuses ECS tasks: old kernel",
		}, found)

		node := &candidate{}
		node.Offer = api.Offer{Fault: unisolated, Tasks: &api.TaskOffer{}}
		_, why := node.taskRefusal(&api.Record{Account: tenant, Spec: api.Spec{Task: &api.Task{}}})
		assert.Empty(t, why, "the upgraded node takes every account's tasks")
	})
}
