package daemon

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/clocks"
	"github.com/mulgadc/spinifex/runtime/drain"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// newClockWiring returns the wiring of a process that is not drained.
func newClockWiring(t *testing.T) *wiring {
	host := domaintest.Host(t)
	p := &process{cfg: testConfig(t, domaintest.Node), log: host.Log, cloudTime: cloudtime.New(), domains: &domains{}}
	p.drain = drain.NewWatch(host.Bucket(messaging.NodesBucket), domaintest.Node, p.log)
	p.locks = newDaemonLocks(host.Bucket(kvstore.SyncBucket), domaintest.Node, allRoles, defaultTTLs)
	return &wiring{p: p, locks: p.locks, host: host}
}

// checkRefusal steps the clock of a process back and forth, and checks when one of its roles refuses work.
func checkRefusal(t *testing.T, p *process, refuses func() bool) {
	assert.False(t, refuses(), "before the first comparison")
	for _, step := range []struct {
		offset time.Duration
		want   bool
	}{{15 * time.Second, false}, {21 * time.Second, true}, {-21 * time.Second, true}, {0, false}} {
		now := time.Now()
		p.cloudTime.Set(now, now.Add(-step.offset))
		assert.Equal(t, step.want, refuses(), "at an offset of %s", step.offset)
	}
}

func TestWrongClock_HandsOverNATGateways(t *testing.T) {
	w := newClockWiring(t)
	role, err := vpcd.OpenRole(w.p.cfg, w.p.log)
	require.NoError(t, err)
	defer func() { assert.NoError(t, role.Close()) }()
	w.p.network = role
	_, err = w.wireVPCD(t.Context())
	require.NoError(t, err)
	checkRefusal(t, w.p, role.Drained)
}

// idleSandboxes is a host that can run functions, and runs none.
type idleSandboxes struct{ lambdaapi.Runner }

func (idleSandboxes) Provisioned() map[lambdaapi.VersionRef]lambdaapi.Provisioned { return nil }
func (idleSandboxes) Prepare(context.Context, lambdaapi.RuntimeDemand)            {}
func (idleSandboxes) States() map[string]lambdaapi.RuntimeState                   { return nil }

func TestWrongClock_HandsOverInvocations(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := newClockWiring(t)
		check := func() machinesapi.Check { return machinesapi.Check{} }
		for _, loop := range w.newSandboxes().Offer(idleSandboxes{}, idleSandboxes{}, check) {
			if loop.Name == "lambda.node.reports" {
				domaintest.Run(t, loop.Run)
			}
		}
		conn := w.host.RPC.Conn.Raw()
		reports, err := conn.SubscribeSync("spinifex.lambda.report." + domaintest.Node)
		require.NoError(t, err)
		checkRefusal(t, w.p, func() bool {
			synctest.Wait()
			require.NoError(t, conn.Publish("spinifex.lambda.survey", nil))
			msg, err := reports.NextMsg(time.Minute)
			require.NoError(t, err)
			var report struct{ Draining bool }
			require.NoError(t, json.Unmarshal(msg.Data, &report))
			return report.Draining
		})
	})
}

func TestStart_AfterALongGap(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "n1")
	dir := filepath.Join(cfg.Node.DataDir, "roles", "daemon")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "clock"), []byte(`{"time":"2020-01-01T00:00:00Z"}`), 0o600))
	synchronized := clocks.KernelSynchronized()
	r := start(t, cfg, node.RoleNATS, node.RoleDaemon)

	msg, err := r.cli().Raw().Request(survey.ClusterSubject, nil, startWithin)
	require.NoError(t, err)
	var info survey.ProcessInfo
	require.NoError(t, json.Unmarshal(msg.Data, &info))
	assert.Empty(t, info.ClockFault)
	if synchronized == clocks.KernelSynchronized() {
		assert.Equal(t, !synchronized, info.ExpiryHold.Active())
	}
}
