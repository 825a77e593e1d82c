package tasks

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

const (
	// setupPatience is how long a start waits for a service of the cloud.
	setupPatience = 3 * time.Minute
	// maxReason is ECS's limit of a reason.
	maxReason = 1024
	initError = "ResourceInitializationError"
)

// failure is why a task cannot start, in ECS's words.
type failure struct {
	reason  machinesapi.Reason
	message string
}

func (t *task) failure(reason machinesapi.Reason, code string, err error) failure {
	text := code + ": " + strings.NewReplacer(t.driver.dir, "", "\n", "; ").Replace(err.Error())
	if notify := t.driver.cloud.StartFailed; notify != nil && reason == machinesapi.ReasonStartFailed {
		notify()
	}
	if strings.Contains(text, syscall.ENOSPC.Error()) { // runc can only say it in words
		reason = machinesapi.ReasonDiskFull
	}
	return failure{reason, strings.ToValidUTF8(text[:min(len(text), maxReason)], "")}
}

// setUp provides what the containers need, or stops the task. After a restart of the agent it needs neither the cloud
// nor a registry, and a task that runs is not stopped for what fails.
func (s *supervisor) setUp(ctx context.Context) {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	s.edit(func(*progress) { s.cancelSetup = cancel })
	p := s.snapshot()
	if !p.Stopping.IsZero() {
		return
	}
	fresh := p.Images == nil
	for _, step := range []struct {
		reason machinesapi.Reason
		code   string
		needed bool
		do     func() error
	}{
		{machinesapi.ReasonStartFailed, initError + ": unable to pull secrets or registry auth", true, s.unseal},
		{machinesapi.ReasonStartFailed, initError + ": failed to validate logger args", fresh,
			func() error { return s.createLogStreams(waiting) }},
		{machinesapi.ReasonImage, pullError, fresh, func() error { return s.pull(waiting) }},
		{machinesapi.ReasonVolume, "CannotCreateVolumeError", fresh, s.createVolumes},
		{machinesapi.ReasonVolume, "CannotCreateVolumeError", fresh, s.seedSharedVolumes},
		{machinesapi.ReasonStartFailed, initError, fresh, s.createGroup},
		{machinesapi.ReasonStartFailed, initError, true, func() error { return s.createUsers(waiting) }},
		{machinesapi.ReasonNetwork, initError + ": failed to configure ENI", true, func() error { return s.connect(waiting) }},
		{machinesapi.ReasonNetwork, initError, true, func() error { return s.serveMetadata(ctx) }},
		{machinesapi.ReasonNetwork, "CannotStartContainerError", true, func() error { return s.publishPorts(ctx) }},
		{machinesapi.ReasonStartFailed, initError, fresh, s.save},
	} {
		if !step.needed {
			continue
		}
		switch err := step.do(); {
		case waiting.Err() != nil:
			return
		case err != nil && p.Started.IsZero():
			f := s.failure(step.reason, step.code, err)
			s.stop(f.reason, f.message, false)
			return
		case err != nil:
			s.log.Warn("an adopted task is impaired", "error", err)
		}
	}
	s.background.Go(func() { s.limitStorage(ctx) })
	for _, shipper := range s.shippers {
		s.background.Go(func() { shipper.follow(ctx, s.driver.cloud.Logs, &s.driver.files) })
	}
}

func (s *supervisor) unseal() error {
	sealer, err := s.driver.cloud.Sealer()
	if err != nil {
		return err
	}
	secrets, err := s.Record.Unseal(sealer)
	s.secrets = secrets.Containers
	return err
}

// persist repeats try for setupPatience, until it succeeds or its error is final.
func persist(ctx context.Context, final func(error) bool, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, setupPatience)
	defer cancel()
	for wait := 100 * time.Millisecond; ; wait = min(2*wait, 5*time.Second) {
		if err := try(ctx); err == nil || final(err) || retry.Sleep(ctx, wait) != nil {
			return err
		}
	}
}

func (s *supervisor) createLogStreams(ctx context.Context) error {
	for _, shipper := range s.shippers {
		err := persist(ctx, logsapi.Refused, func(ctx context.Context) error {
			return shipper.write(ctx, s.driver.cloud.Logs, "", nil)
		})
		if err != nil {
			return fmt.Errorf("failed to create Cloudwatch log stream: %w", err)
		}
	}
	return nil
}

// connect makes the namespaces that no running container has given back.
func (s *supervisor) connect(ctx context.Context) (err error) {
	if s.spec.ShareIPC && s.ipc == nil {
		if s.ipc, err = s.users.New(sandbox.IPC); err != nil {
			return err
		}
	}
	if s.network == nil && s.spec.Network != machinesapi.NetworkHost {
		exhausted := func(err error) bool { return errors.Is(err, syscall.ENOSPC) }
		if err := persist(ctx, exhausted, s.createNetwork); err != nil {
			return err
		}
	}
	if ports := s.Record.Spec.Ports; len(ports) > 0 {
		s.nic, err = s.network.Interface(ports[0].Device)
	}
	return err
}

func (s *supervisor) createNetwork(ctx context.Context) error {
	network, err := s.newNetwork()
	if err != nil {
		return err
	}
	for _, port := range s.Record.Spec.Ports {
		if err := s.driver.cloud.Plug(ctx, port.Interface, network.Path(), port.Device); err != nil {
			network.Close()
			return err
		}
	}
	s.network = network
	return nil
}
