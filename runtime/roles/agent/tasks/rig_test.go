package tasks

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/outbound"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
	"github.com/mulgadc/spinifex/providers/container/containertest"
	"github.com/mulgadc/spinifex/providers/container/shim"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	patience = time.Minute
	idle     = "trap 'exit 0' TERM; sleep 600 & wait"
)

func TestMain(m *testing.M) {
	shim.Main()
	suite.Main(m)
}

// logStore knows a repeated batch by its id, as the real one does.
type logStore struct {
	mu          sync.Mutex
	ids, lines  []string
	loseAnswers bool
}

func (l *logStore) Write(_ context.Context, b logsapi.Batch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.ids, b.ID) {
		l.ids = append(l.ids, b.ID)
		for _, e := range b.Events {
			l.lines = append(l.lines, e.Message)
		}
	}
	if l.loseAnswers {
		return errors.New("no response")
	}
	return nil
}

func (l *logStore) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines)
}

// rig is a driver with real containers.
type rig struct {
	*Driver
	t           *testing.T
	root, image string
	sealer      *seal.Sealer
	logs        logStore
	// plain launches tasks as a cloud with older nodes does.
	plain bool
	// detach ends the supervisors, as the end of the agent does.
	detach func()
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	sealer, err := seal.New(make([]byte, seal.KeySize), "")
	require.NoError(t, err)
	r := &rig{t: t, root: t.TempDir(), image: containertest.Busybox(t), sealer: sealer, detach: func() {}}
	r.reopen()
	t.Cleanup(func() {
		for _, task := range r.all() {
			_, err := r.Stop(context.Background(), task.name, 0)
			assert.NoError(t, errors.Join(err, r.Delete(context.Background(), task.name)))
		}
		r.detach()
		for _, dir := range []string{"tasks", "containers", "runc"} {
			left, _ := os.ReadDir(filepath.Join(r.root, dir))
			assert.Empty(t, left, dir)
		}
	})
	return r
}

// reopen makes a new driver, which adopts the tasks.
func (r *rig) reopen() {
	r.detach()
	var err error
	r.Driver, err = Open(r.root, "127.0.0.1", slog.New(slog.NewTextHandler(r.t.Output(), nil)))
	require.NoError(r.t, err)
	loopback := outbound.Guard{Allowed: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}
	r.Connect(Services{
		Registries: loopback.Transport(nil),
		Sealer:     func() (*seal.Sealer, error) { return r.sealer, nil }, Logs: &r.logs,
		SealFields: func() bool { return !r.plain },
		Credentials: func(_ context.Context, _, task string) (*ec2api.Credentials, error) {
			return &ec2api.Credentials{AccessKeyID: "ASIA" + task, Expires: time.Now().Add(time.Hour)}, nil
		},
	})
	r.lease(time.Hour)
	for _, task := range r.all() {
		r.supervise(task.name)
	}
}

func (r *rig) lease(d time.Duration) { r.Extend(time.Now().Add(d), func(string) bool { return false }) }

func (r *rig) supervise(name string) {
	ctx, cancel := context.WithCancel(context.Background())
	var driving sync.WaitGroup
	driving.Go(func() { _ = r.Drive(ctx, name, func() {}) })
	others := r.detach
	r.detach = func() {
		others()
		cancel()
		driving.Wait()
	}
}

// script is an essential container that logs.
func (r *rig) script(name, script string) api.Container {
	return api.Container{
		Name: name, Image: r.image, Essential: true, Command: []string{"sh", "-c", script},
		Logs: &api.LogTarget{Group: "g", Stream: name},
	}
}

func (r *rig) run(name string, task api.Task, containers ...api.Container) {
	r.launch(name, task, containers...)
	r.supervise(name)
}

func (r *rig) launch(name string, task api.Task, containers ...api.Container) {
	task.Containers = slices.Clone(containers)
	if task.Network == "" {
		task.Network = api.NetworkBridge
	}
	record := &api.Record{Account: "111111111111", Spec: api.Spec{
		Name: name, Task: &task, Resources: api.Resources{MilliCPU: 500, Memory: 64 << 20}, ScratchSize: 16 << 20,
	}}
	var secrets api.Secrets
	for i, c := range containers {
		secrets.Containers = append(secrets.Containers, c.ContainerSecrets)
		task.Containers[i].ContainerSecrets = api.ContainerSecrets{}
	}
	require.NoError(r.t, record.Seal(r.sealer, secrets))
	require.NoError(r.t, r.Launch(record, "token"))
}

func (r *rig) await(name string, reached func(*api.TaskStatus) bool) (s *api.TaskStatus) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func() (bool, string) {
		status, _ := r.Status(r.t.Context(), name)
		require.Equal(r.t, machine.Running, status.State, "%v %q", status.Exit, r.logs.all())
		s = r.Report(name)
		return reached(s), strings.Join(r.logs.all(), "\n")
	})
	return s
}

func (r *rig) running(name string) *api.TaskStatus {
	r.t.Helper()
	return r.await(name, func(s *api.TaskStatus) bool { return !s.Started.IsZero() })
}

func (r *rig) said(name, line string) {
	r.t.Helper()
	r.await(name, func(s *api.TaskStatus) bool { return !s.Started.IsZero() && slices.Contains(r.logs.all(), line) })
}

func (r *rig) ends(name string, why api.Reason) (string, []api.ContainerStatus) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	exit, err := r.Wait(ctx, name)
	require.NoError(r.t, err)
	require.EqualValues(r.t, why, exit.Reason, exit.Detail)
	return exit.Detail, r.Report(name).Containers
}

func (r *rig) shell(name, container, script string) string {
	r.t.Helper()
	var out strings.Builder
	_, err := r.Exec(r.t.Context(), name,
		machine.Exec{Container: container, Command: []string{"sh", "-c", script}, Stdout: &out, Stderr: &out})
	require.NoError(r.t, err)
	return strings.TrimSpace(out.String())
}
