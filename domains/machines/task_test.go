package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

func task(name string, c api.Container) api.Spec {
	c.Name, c.Image, c.Essential = "c", "example.test/app", true
	spec := small(name)
	spec.Image, spec.Task = api.Image{}, &api.Task{Network: api.NetworkBridge, Containers: []api.Container{c}}
	return spec
}

func (p *plane) offerTasks(node string, hostAccounts ...string) {
	p.beat(node, func(o *api.Offer) { o.Tasks = &api.TaskOffer{HostAccounts: hostAccounts} })
}

func (p *plane) lacks(spec api.Spec) string {
	_, err := p.Ensure(p.t.Context(), tenant, spec)
	var refusal *api.CapacityError
	require.ErrorAs(p.t, err, &refusal)
	return refusal.Lacks["n1"]
}

func TestOnlyListedAccountsReachTheHost(t *testing.T) {
	onPlane(t, 0, func(t *testing.T, p *plane) {
		p.offerTasks("n1", "999999999999")
		port := api.Container{Ports: []api.PortMapping{{Port: 80, HostPort: 8080}}}
		network, path := task("a", api.Container{}), task("a", api.Container{})
		network.Task.Network, path.Task.Volumes = api.NetworkHost, []api.TaskVolume{{Name: "v", HostPath: "/srv"}}
		for _, spec := range []api.Spec{
			network, path, task("a", port), task("a", api.Container{Privileged: true}),
			task("a", api.Container{CapAdd: []string{"ALL"}}), task("a", api.Container{Devices: []api.Device{{}}}),
		} {
			require.Equal(t, "ATTRIBUTE", p.lacks(spec))
		}
		p.offerTasks("n1", tenant)
		p.ensure(task("a", port))
		require.Equal(t, "RESOURCE:PORTS", p.lacks(task("b", port)))
		p.report("a", api.Stopped)
		p.ensure(task("b", port))
	})
}

func TestPlaceTask_NodeWithoutUserNamespaces(t *testing.T) {
	onPlane(t, 0, func(t *testing.T, p *plane) {
		offer := func(tasks *api.TaskOffer) {
			p.beat("n1", func(o *api.Offer) { o.Tasks, o.Fault = tasks, "qemu: missing; task: no user namespaces" })
		}
		for _, tasks := range []*api.TaskOffer{nil, {HostAccounts: []string{"999999999999"}}} {
			offer(tasks)
			_, err := p.Ensure(t.Context(), tenant, task("a", api.Container{}))
			require.ErrorContains(t, err, "no user namespaces")
		}
		offer(&api.TaskOffer{HostAccounts: []string{tenant}})
		p.ensure(task("a", api.Container{}))
	})
}

func TestMalformedTasks(t *testing.T) {
	for want, c := range map[string]api.Container{
		"cycle":          {DependsOn: []api.Dependency{{Container: "c", Condition: api.OnStart}}},
		"dependency":     {DependsOn: []api.Dependency{{Container: "x", Condition: api.OnStart}}},
		"health check":   {Health: &api.HealthCheck{Command: []string{"CMD"}}},
		"system control": {Sysctls: map[string]string{"vm.swappiness": "1"}},
		"tmpfs option":   {Tmpfs: []api.Tmpfs{{Path: "/t", Size: 1, Options: []string{"bind"}}}},
		"outside /proc":  {Tmpfs: []api.Tmpfs{{Path: "/t/../proc", Size: 1}}},
		"a volume":       {Mounts: []api.ContainerMount{{Volume: "x", Path: "/x"}}},
		"domain name":    {DNSSearch: []string{"a\nb"}},
		"awslogs":        {Logs: &api.LogTarget{MultilinePattern: "("}},
	} {
		assert.ErrorContains(t, checkTask(task("a", c)), want)
	}
}

func TestATaskIsLostOnlyOnceItsNodeIsFencedAndThenForGood(t *testing.T) {
	onPlane(t, 0, func(t *testing.T, p *plane) {
		p.offerTasks("n1")
		spec := task("a", api.Container{ContainerSecrets: api.ContainerSecrets{Env: []string{"A=secret"}}})
		require.Empty(t, p.ensure(spec).Spec.Task.Containers[0].Env)
		m := &monitor{service: p.Service, fence: p.fence(MonitorLeaseKey, 1), log: p.host.Log, heard: map[string]sighting{}}
		after := func(beats time.Duration) *api.Machine {
			for range 3 {
				_, err := m.pass(t.Context())
				require.NoError(t, err)
				m.heard["n1"] = sighting{m.heard["n1"].rev, time.Now().Add(-beats * time.Second)}
			}
			return p.ensure(spec)
		}
		require.Equal(t, api.Pending, after(100).State, "no other node could replace it")
		p.offerTasks("n1")
		p.offerTasks("n2")
		require.False(t, after(2).Unreachable, "one beat late")
		require.Equal(t, api.Pending, after(lifecycle.TaskFenceAfter).State)
		require.Equal(t, api.ReasonNodeLost, after(lifecycle.TaskLostAfter).Reason)
		p.offerTasks("n1")
		p.report("a", api.Running)
		a := after(0)
		require.Equal(t, []any{api.Failed, "n1", api.Stopped}, []any{a.State, a.Node, a.Task.Containers[0].State})
	})
}
