package tasks

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/machine"
)

// dockerStats has the members that monitoring agents compute with.
type dockerStats struct {
	Read, PreRead time.Time
	CPU           dockerCPU `json:"cpu_stats"`
	PreCPU        dockerCPU `json:"precpu_stats"`
	Memory        struct {
		Usage, Limit int64
		Stats        map[string]uint64
	} `json:"memory_stats"`
	PIDs     struct{ Current int }       `json:"pids_stats"`
	BlockIO  map[string][]any            `json:"blkio_stats"`
	Networks map[string]map[string]int64 `json:"networks"`
	Rates    map[string]float64          `json:"network_rate_stats"`
}

type dockerCPU struct {
	Usage  map[string]any `json:"cpu_usage"`
	System float64        `json:"system_cpu_usage"`
	Online float64        `json:"online_cpus"`
}

func (r *rig) metadata(task, path string, into any) {
	r.t.Helper()
	text := r.shell(task, "", "wget -qO- $ECS_CONTAINER_METADATA_URI_V4"+path)
	require.NoError(r.t, json.Unmarshal([]byte(text), into), text)
}

func TestMetadata_Stats(t *testing.T) {
	r := newRig(t)
	busy := r.script("busy", "trap exit TERM; "+
		"while :; do wget -qO/dev/null $ECS_CONTAINER_METADATA_URI_V4; usleep 50000; done")
	done := r.script("done", "true")
	done.Essential = false
	r.run("a", api.Task{}, busy, done)
	r.await("a", func(s *api.TaskStatus) bool { return s.Containers[1].State == api.Stopped })

	var all map[string]*dockerStats
	r.metadata("a", "/task/stats", &all)
	require.Len(t, all, 2)
	assert.Nil(t, all["a-1"])
	first := all["a-0"]
	assert.Positive(t, first.PreCPU.System, "even the first response has an earlier reading")
	assert.Positive(t, first.PIDs.Current)
	assert.EqualValues(t, 64<<20, first.Memory.Limit)
	assert.Positive(t, first.Memory.Usage)
	assert.Contains(t, first.Memory.Stats, "inactive_file")
	assert.NotNil(t, first.BlockIO["io_service_bytes_recursive"])

	var next dockerStats
	testkit.Eventually(t, patience, func() (bool, string) {
		r.metadata("a", "/stats", &next)
		return next.Read.After(first.Read), "no new reading"
	})
	assert.Equal(t, first.Read, next.PreRead)
	assert.Equal(t, first.CPU, next.PreCPU)
	used := next.CPU.Usage["total_usage"].(float64) - next.PreCPU.Usage["total_usage"].(float64)
	percent := 100 * used / (next.CPU.System - next.PreCPU.System) * next.CPU.Online // as "docker stats" has it
	assert.True(t, percent > 0 && percent < 100, "%v%% with a limit of half a processor", percent)
	received := next.Networks["ecs-eth0"]["rx_bytes"] - first.Networks["ecs-eth0"]["rx_bytes"]
	require.Positive(t, received)
	assert.InEpsilon(t, float64(received)/next.Read.Sub(next.PreRead).Seconds(), next.Rates["rx_bytes_per_sec"], 0.01)
}

func TestMetadata_TaskWithTags(t *testing.T) {
	r := newRig(t)
	var reachable atomic.Bool
	r.cloud.Tags = func(_ context.Context, account, task string) (map[string]string, error) {
		if !reachable.Load() {
			return nil, errors.New("no daemon")
		}
		return map[string]string{"of": account + "/" + task}, nil
	}
	r.run("a", api.Task{Family: "shop"}, r.script("c", idle))
	r.running("a")
	var got struct {
		Family   string
		TaskTags map[string]string
		Errors   []struct{ ErrorField string }
	}
	r.metadata("a", "/taskWithTags", &got)
	assert.Equal(t, "shop", got.Family)
	require.Len(t, got.Errors, 1)
	assert.Equal(t, "TaskTags", got.Errors[0].ErrorField)
	reachable.Store(true)
	testkit.Eventually(t, patience, func() (bool, string) {
		r.metadata("a", "/taskWithTags", &got)
		return got.TaskTags["of"] == "111111111111/a", "no tags"
	})
}

func TestImageWithoutShell(t *testing.T) {
	r := newRig(t)
	bare := r.script("bare", "")
	bare.Image = r.derive(v1.Config{}, owned("bin/.wh.sh", 0, 0, ""))
	bare.Command, bare.StopTimeout = []string{"sleep", "600"}, time.Millisecond
	bare.Health = &api.HealthCheck{
		Command: []string{"CMD-SHELL", "true"}, Interval: 100 * time.Millisecond, Timeout: patience, Retries: 1,
	}
	r.run("a", api.Task{}, bare, r.script("full", idle))
	r.await("a", func(s *api.TaskStatus) bool { return s.Health == api.Unhealthy && !s.Started.IsZero() })

	run := func(name, program string) string {
		var screen strings.Builder
		e := machine.Exec{Container: name, Command: []string{program}, Stdout: &screen, Terminal: &container.Terminal{}}
		code, err := r.Exec(t.Context(), "a", e)
		require.NoError(t, err)
		assert.NotZero(t, code)
		return screen.String()
	}
	assert.Contains(t, run("bare", "/bin/sh"), "its image has no shell. Run one of the image's programs")
	assert.Contains(t, run("full", "bash"), `no program "bash". Run /bin/sh`)
	assert.Empty(t, r.shell("a", "full", "exit 1"))

	_, err := r.Stop(t.Context(), "a", 0)
	require.NoError(t, err)
	assert.Contains(t, r.Report("a").Containers[0].Reason, "CMD-SHELL needs /bin/sh")
}
