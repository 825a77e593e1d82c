package runcommand

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	debounce = 10 * time.Millisecond
	minPoll  = 200 * time.Millisecond
	maxPoll  = 10 * time.Second
	// resultGrace is how long after its timeout a script's result is still awaited from a guest that does not respond.
	resultGrace  = 10 * time.Minute
	passTimeout  = exportTimeout + 5*time.Minute // the result is stored also after an export has timed out
	writeTimeout = 5 * time.Second

	interrupted = "The instance stopped or restarted, or the command's supervisor was killed. It is not run again."
)

// runWorkers runs one worker for each due invocation while this node holds the lease.
func (s *Service) runWorkers(ctx context.Context) error {
	options := controller.Options{
		Lease:    s.deps.Lease,
		Home:     s.host.Bucket(s.bucket),
		Log:      s.host.Log,
		Observe:  s.host.Observe,
		Debounce: debounce,
	}
	isCommand := func(_ *records.Snapshot, before, after any) bool {
		_, ok := cmp.Or(after, before).(*command)
		return ok
	}
	newWorker := func(_ context.Context, t target, _ *controller.Worker) controller.Pass {
		return func(ctx context.Context) (time.Duration, error) { return s.step(ctx, t) }
	}
	return controller.Run(ctx, options, func(ctx context.Context, term *controller.Term) (controller.Pass, error) {
		term.Watch(ctx, "commands", s.records.WatchIf(isCommand))
		return controller.Each(ctx, term, controller.WorkerOptions{PassTimeout: passTimeout}, s.due, newWorker), nil
	})
}

func (s *Service) due(ctx context.Context) (map[target]uint64, error) {
	accounts, err := s.records.ReadAll(ctx)
	versions := map[target]uint64{}
	for _, account := range accounts {
		for c := range records.Each[command](account) {
			for _, i := range c.due() {
				versions[target{c.Account, c.ID, i.Instance}] = controller.Version(i.Status)
			}
		}
	}
	return versions, err
}

// step advances an invocation, and returns when to do so again.
func (s *Service) step(ctx context.Context, t target) (time.Duration, error) {
	now, err := s.records.Read(ctx, t.account)
	if err != nil {
		return 0, err
	}
	c := records.Find[command](now, t.command)
	i := c.on(t.instance)
	if i == nil || i.Status != pending && !i.Status.running() {
		return 0, nil
	}
	var sent input
	if err := s.open(c.Head, c.SealedParameters, &sent); err != nil {
		return 0, err
	}
	account, err := s.deps.Instances(ctx, t.account)
	if err != nil {
		return 0, err
	}
	instance := records.Find[ec2api.Instance](account, t.instance)
	gone := instance == nil || instance.Ended()
	switch {
	case i.Status == pending && gone:
		err = s.finish(ctx, t, undeliverable, -1, explain("The instance was terminated."))
	case i.Status == pending:
		err = s.deliver(ctx, t, c, sent.Script)
	case gone || instance.State == ec2api.InstanceStopped:
		err = s.finish(ctx, t, failed, -1, explain(interrupted))
	default:
		err = s.follow(ctx, t, c, instance, sent.Given.directory())
	}
	age := time.Since(cmp.Or(i.Started, c.Created))
	return min(max(age/5, minPoll), maxPoll), err
}

func explain(reason string) texts { return texts{Stderr: []byte(reason)} }

// deliver stages the script, and then records that it may start.
func (s *Service) deliver(ctx context.Context, t target, c *command, script string) error {
	if time.Since(c.Created) > seconds(c.DeliverySeconds) {
		return s.finish(ctx, t, deliveryTimedOut, -1, texts{})
	}
	switch err := s.inGuest(ctx, t, strings.NewReader(script), nil, "stage"); {
	case errors.Is(err, machinesapi.ErrInvalid),
		errors.Is(err, errGuest) && time.Since(c.Created) > guestTimeout: // it may just have been booting
		return s.finish(ctx, t, undeliverable, -1, explain(err.Error()))
	case err != nil:
		s.host.Log.Debug("cannot deliver a command yet", "command", t.command, "instance", t.instance, "error", err)
		return nil
	}
	return s.update(ctx, t.account, t.command, func(_ *records.Tx, c *command) error {
		if i := c.on(t.instance); i.Status == pending {
			i.Status = inProgress
			i.Started = time.Now().UTC()
		}
		return nil
	})
}

// follow polls a script, and stores its result once it has ended.
func (s *Service) follow(ctx context.Context, t target, c *command, instance *ec2api.Instance, dir string) error {
	i := c.on(t.instance)
	overdue := time.Since(i.Started) > seconds(c.ExecutionSeconds)+resultGrace
	r, err := s.poll(ctx, t, c.ExecutionSeconds, dir, i.Status == cancelling || overdue)
	var written texts
	if err == nil { // one more byte shows that the text is cut
		written.Stdout, err = s.head(ctx, t, stdout, min(r.stdoutSize, maxStdout+1))
	}
	if err == nil {
		written.Stderr, err = s.head(ctx, t, stderr, min(r.stderrSize, maxStderr+1))
	}
	result := failed
	switch unknown := err != nil || r.state == "running"; {
	case unknown && overdue:
		return s.finish(ctx, t, executionTimedOut, -1, explain("The instance has not reported a result."))
	case unknown:
		s.host.Log.Debug("command has no result yet", "command", t.command, "instance", t.instance, "error", err)
		return nil
	case r.state == "lost":
		written = explain(interrupted)
	case r.state == "unsupported":
		written = explain("Run Command needs the program setsid in the instance.")
	case r.state == "timeout":
		result = executionTimedOut
	case r.state == "cancelled":
		result = cancelled
	case r.code == 0:
		result = success
	default:
		written.Stderr = fmt.Appendf(written.Stderr, "failed to run commands: exit status %d", r.code)
	}
	if err := s.export(ctx, t, c, instance, r); err != nil {
		written.Trace = *clip("The output could not be exported: "+err.Error(), maxPluginOutput)
	}
	if err := s.finish(ctx, t, result, r.code, written); err != nil {
		return err
	}
	s.clean(ctx, t)
	return nil
}

// finish stores an invocation's result, unless it already has one.
func (s *Service) finish(ctx context.Context, t target, result status, code int32, written texts) error {
	if err := ctx.Err(); err != nil { // the result may be due to the cancellation
		return err
	}
	// The write itself stops the worker, possibly before its response arrives.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	return s.update(ctx, t.account, t.command, func(tx *records.Tx, c *command) (err error) {
		i := c.on(t.instance)
		if i.Status.running() {
			i.Ended = time.Now().UTC()
		} else if i.Status != pending {
			return nil
		}
		i.Status = result
		i.Code = code
		o := &output{Head: resource.Head{Account: c.Account, ID: c.outputID(t.instance), Created: c.Created}}
		o.Sealed, err = s.seal(o.Head, written)
		c.Bytes += len(o.Sealed)
		tx.Put(o)
		return err
	})
}
