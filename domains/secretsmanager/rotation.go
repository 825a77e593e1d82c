package secretsmanager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/secretsmanager/secretsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	lambda "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// LeaseKey elects the node that rotates secrets.
const LeaseKey = "secrets.rotate"

const (
	// rotationResync is how often all secrets are listed. One gets a worker when it is due within twice that time.
	rotationResync = 5 * time.Minute
	// stepTimeout allows for a function's longest timeout and its cold start.
	stepTimeout = 20 * time.Minute
	// soon asks for the next pass without delay.
	soon = time.Millisecond
)

// errUnchanged ends a transaction that has nothing to write.
var errUnchanged = errors.New("the rotation has changed")

func rotationSteps() []string {
	return []string{"createSecret", "setSecret", "testSecret", "finishSecret"}
}

// Rotation returns the loop that rotates secrets. rotators are by the name of the service that manages a secret. Call
// it once, before the Service is used.
func (s *Service) Rotation(lease *kvsync.Lease, rotators map[string]secretsapi.Rotator) domainapi.Domain {
	s.rotators = rotators
	run := func(ctx context.Context) error {
		options := controller.Options{
			Lease: lease, Home: s.host.Bucket(Bucket), Log: s.host.Log, Observe: s.host.Observe, Resync: rotationResync,
		}
		return controller.Run(ctx, options, s.beginRotations)
	}
	return domainapi.Domain{
		Loops:  []domainapi.Loop{{Name: LeaseKey, Lease: lease, Run: run}},
		Health: []domainapi.HealthCheck{domainapi.CheckAccounts("secretsmanager.rotation", s.records, failedRotations)},
	}
}

// secretKey identifies a secret's worker.
type secretKey struct{ account, arn string }

func (s *Service) beginRotations(ctx context.Context, term *controller.Term) (controller.Pass, error) {
	term.Watch(ctx, "secrets", s.records.WatchIf(func(_ *records.Snapshot, before, after any) bool {
		rotates := func(record any) bool {
			c, ok := record.(*secret)
			return ok && c != nil && c.Rotation.Enabled
		}
		return rotates(before) || rotates(after)
	}))
	worker := func(_ context.Context, key secretKey, _ *controller.Worker) controller.Pass {
		return func(ctx context.Context) (time.Duration, error) { return s.rotate(ctx, key, time.Now().UTC()) }
	}
	options := controller.WorkerOptions{PassTimeout: stepTimeout}
	return controller.Each(ctx, term, options, s.dueSecrets, worker), nil
}

func (s *Service) dueSecrets(ctx context.Context) (map[secretKey]uint64, error) {
	accounts, err := s.records.ReadAll(ctx)
	horizon := time.Now().Add(2 * rotationResync)
	found := map[secretKey]uint64{}
	for _, account := range accounts {
		for c := range records.Each[secret](account) {
			if due := c.rotationDue(); !due.IsZero() && due.Before(horizon) {
				found[secretKey{c.Account, c.ARN}] = controller.Version(c.Rotation)
			}
		}
	}
	return found, err
}

// rotate starts a rotation that is due, or runs its next step. A step is recorded after it has run, so a new leader
// repeats at most one, which rotation functions must tolerate on AWS too.
func (s *Service) rotate(ctx context.Context, key secretKey, now time.Time) (revisit time.Duration, err error) {
	seen, err := s.read(ctx, key.account, key.arn)
	if isNotFound(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	due, run := seen.rotationDue(), seen.Rotation.Run
	switch {
	case due.IsZero():
		return 0, nil
	case due.After(now):
		return due.Sub(now), nil
	case run.Due.IsZero():
		return soon, s.advance(ctx, seen, func(c *secret) error { return c.startRotation("", now) })
	}
	failure := s.runStep(ctx, seen)
	if ctx.Err() != nil && !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return 0, context.Cause(ctx)
	}
	if errors.Is(failure, kvsync.ErrUnavailable) {
		return 0, failure // the worker repeats the step, without using up an attempt
	}
	if failure != nil {
		s.host.Log.Warn("secret rotation failed", "secret", seen.ARN, "attempt", run.Attempts+1, "error", failure)
	}
	return soon, s.advance(ctx, seen, func(c *secret) error {
		c.recordStep(failure, time.Now().UTC())
		return nil
	})
}

// advance changes a secret, unless its rotation was cancelled, restarted or finished since it was read.
func (s *Service) advance(ctx context.Context, seen *secret, change func(*secret) error) error {
	unchanged := false
	_, err := s.edit(ctx, &aws.Call{Account: seen.Account}, seen.ARN, func(c *secret) error {
		was, is := seen.Rotation.Run, c.Rotation.Run
		unchanged = is.Token != was.Token || is.Step != was.Step || !c.rotationDue().Equal(seen.rotationDue())
		if unchanged {
			return errUnchanged
		}
		return change(c)
	})
	if unchanged || isNotFound(err) {
		return nil
	}
	return err
}

func (c *secret) recordStep(failure error, now time.Time) {
	run := &c.Rotation.Run
	switch {
	case failure != nil:
		const maxReason = 300
		run.fail(fmt.Sprintf("%.*s", maxReason, failure.Error()), now)
	case c.manager() != "": // PutManaged finishes the rotation
		*run = rotationRun{Token: run.Token, Step: 1}
	case run.Step < len(rotationSteps())-1:
		run.Step++
		run.Failure = ""
	case c.Stages[stageCurrent] != run.Token:
		run.fail("finishSecret did not move AWSCURRENT to the new version", now)
	default:
		c.finishRotation(now)
	}
}

func (s *Service) runStep(ctx context.Context, c *secret) error {
	if manager := c.manager(); manager != "" {
		rotator := s.rotators[manager]
		if rotator == nil {
			return fmt.Errorf("%s does not rotate its secrets", manager)
		}
		return rotator.RotateManaged(ctx, c.Account, c.Name)
	}
	step := rotationSteps()[c.Rotation.Run.Step]
	payload, err := json.Marshal(map[string]string{
		"Step": step, "SecretId": c.ARN, "ClientRequestToken": c.Rotation.Run.Token,
		// Functions pass it to PutSecretValue, which needs no proof here besides the caller's permissions.
		"RotationToken": resource.NewUUID(),
	})
	if err != nil {
		return err
	}
	in := &lambda.InvocationRequest{FunctionName: new(c.Rotation.Function), Payload: payload}
	client := s.host.Client(c.invoker())
	out, err := aws.Invoke[lambda.InvocationResponse](ctx, client, lambdaapi.SigningName, lambda.OpInvoke, in)
	if err != nil {
		return fmt.Errorf("%s: %w", step, err)
	}
	if resource.Value(out.FunctionError) != "" { // its message may contain a password
		return fmt.Errorf("%s: the function failed; see its log", step)
	}
	return nil
}

// failedRotations finds the secrets whose rotation has used up its attempts.
func failedRotations(account *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for c := range records.Each[secret](account) {
		if run := c.Rotation.Run; run.Attempts >= maxAttempts && c.Deleted.IsZero() {
			problems = append(problems, domainapi.Problem{
				Resource: "secret " + c.Name,
				Severity: domainapi.Warning,
				Detail:   "cannot be rotated: " + run.Failure,
				Remedy:   "aws secretsmanager rotate-secret --secret-id '" + c.ARN + "'",
			})
		}
	}
	return problems
}
