package tasks

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/container"
)

// ECS's defaults.
const (
	healthInterval = 30 * time.Second
	healthTimeout  = 5 * time.Second
	healthRetries  = 3
)

// checkHealth runs a container's health check until ctx ends. As with Docker the first comes after one interval, and
// failures in the start period count only once the container has been healthy.
func (s *supervisor) checkHealth(ctx context.Context, i int, check *machinesapi.HealthCheck) {
	for failures := 0; retry.Sleep(ctx, cmp.Or(check.Interval, healthInterval)) == nil; {
		c := s.snapshot().Containers[i]
		health, excused := c.Health, c.Health == machinesapi.Initializing && time.Since(c.Started) < check.StartPeriod
		reason := c.Reason
		if code, err := s.probe(ctx, i, check); err == nil && code == 0 {
			health, failures = machinesapi.Healthy, 0
			if isCheckAdvice(reason) {
				reason = ""
			}
		} else if !excused && !errors.Is(err, syscall.ENOSPC) { // the node's full disk says nothing of the container
			reason = cmp.Or(s.missingCheckAdvice(i, check), reason)
			if failures++; failures >= cmp.Or(check.Retries, healthRetries) {
				health = machinesapi.Unhealthy
			}
		}
		if (health != c.Health || reason != c.Reason) && ctx.Err() == nil {
			s.update(func(p *progress) { p.Containers[i].Health, p.Containers[i].Reason = health, reason })
		}
	}
}

func healthCommand(check *machinesapi.HealthCheck) []string {
	if check.Command[0] == "CMD-SHELL" {
		return []string{healthShell, "-c", strings.Join(check.Command[1:], " ")}
	}
	return check.Command[1:]
}

func (s *supervisor) probe(ctx context.Context, i int, check *machinesapi.HealthCheck) (code int, err error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(check.Timeout, healthTimeout))
	defer cancel()
	command := healthCommand(check)
	return s.runtime.Exec(ctx, s.id(i), container.Exec{Command: command, Stdout: io.Discard, Stderr: io.Discard})
}
