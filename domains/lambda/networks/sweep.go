package networks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
)

const (
	sweepDebounce = 250 * time.Millisecond
	// sweepResync bounds how long the interfaces of a removed node stay.
	sweepResync = 5 * time.Minute
	// serviceLinger is how long an unused interface outside any VPC stays. It blocks no deletion, and saves the
	// account's next function the time to create one.
	serviceLinger = 20 * time.Minute
	// startAllowance is the time that an invocation may have needed to start, in addition to its timeout.
	startAllowance = 10 * time.Second
)

func (s *Service) runSweeper(ctx context.Context) error {
	options := controller.Options{
		Lease:    s.lease,
		Home:     s.deps.Home, // extends the fence to the records of EC2
		Log:      s.host.Log,
		Observe:  s.host.Observe,
		Debounce: sweepDebounce,
		Resync:   sweepResync,
	}
	return controller.Run(ctx, options, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		t.Watch(ctx, "functions", s.deps.Functions.Watch)
		t.Watch(ctx, "interfaces", s.deps.EC2.WatchResources)
		var history usage
		return func(ctx context.Context) (time.Duration, error) { return s.sweep(ctx, &history) }, nil
	})
}

// sweep deletes the interfaces that are no longer needed, and returns when the next one is due.
func (s *Service) sweep(ctx context.Context, history *usage) (time.Duration, error) {
	// Interfaces are read first, so that the function of every listed interface is listed too.
	interfaces, err := s.deps.EC2.Provided(ctx, requester)
	if err != nil || len(interfaces) == 0 {
		return 0, err
	}
	versions, err := s.deps.Functions.Versions(ctx)
	if err != nil {
		return 0, err
	}
	expired, revisit := history.update(interfaces, versions, time.Now())
	registered := map[string]bool{}
	var failures error
	for _, i := range interfaces {
		node := i.Attachment.Host
		if _, known := registered[node]; !known {
			if registered[node], err = s.deps.Registered(ctx, node); err != nil {
				return 0, fmt.Errorf("look up node %s: %w", node, err)
			}
		}
		if expired[i.ID] || !registered[node] {
			failures = errors.Join(failures, s.withdraw(ctx, i))
		}
	}
	return revisit, failures
}

func (s *Service) withdraw(ctx context.Context, i *ec2api.Interface) error {
	if err := s.interfacesOf(i.Account).Withdraw(ctx, i.Account, i.ID); err != nil {
		return fmt.Errorf("delete network interface %s: %w", i.ID, err)
	}
	s.host.Log.Info("deleted a network interface of functions", "account", useOf(i).account, "interface", i.ID)
	return nil
}

// removeAccount deletes an account's interfaces in the service VPC. EC2 deletes those in the account's own VPCs.
func (s *Service) removeAccount(ctx context.Context, account string) (left int, err error) {
	interfaces, err := s.deps.EC2.Provided(ctx, requester)
	for _, i := range interfaces {
		if useOf(i) == (use{account: account}) {
			err = errors.Join(err, s.withdraw(ctx, i))
		}
	}
	return 0, err
}

// usage remembers which versions could use each interface. It lasts for one term: a new leader does not wait for the
// invocations of a configuration that it has never seen.
type usage map[string]interfaceUsage

type interfaceUsage struct {
	versions []*lambdaapi.Version
	// unusedSince is zero while the versions exist.
	unusedSince time.Time
}

// update returns the IDs of the interfaces to delete now, and the time until the next one is due, or 0.
func (u *usage) update(
	interfaces []*ec2api.Interface, versions []*lambdaapi.Version, now time.Time,
) (expired map[string]bool, revisit time.Duration) {
	users := map[use][]*lambdaapi.Version{}
	functions := map[string]bool{}
	for _, v := range versions {
		functions[v.ARN] = true
		for _, candidate := range usesOf(v) {
			users[candidate] = append(users[candidate], v)
		}
	}
	next := usage{}
	expired = map[string]bool{}
	for _, i := range interfaces {
		if current := users[useOf(i)]; len(current) > 0 {
			next[i.ID] = interfaceUsage{versions: current}
			continue
		}
		last := (*u)[i.ID]
		if last.unusedSince.IsZero() {
			last.unusedSince = now
		}
		next[i.ID] = last
		wait := last.unusedSince.Add(linger(i, last.versions, functions)).Sub(now)
		if wait <= 0 {
			expired[i.ID] = true
		} else if revisit == 0 || wait < revisit {
			revisit = wait
		}
	}
	*u = next
	return expired, revisit
}

// linger returns how long an interface stays after its last versions. A function that was only reconfigured may still
// have invocations that use it.
func linger(i *ec2api.Interface, last []*lambdaapi.Version, functions map[string]bool) time.Duration {
	if i.Account == ec2api.SystemAccount {
		return serviceLinger
	}
	var longest time.Duration
	for _, v := range last {
		if functions[v.ARN] {
			longest = max(longest, v.Timeout+startAllowance)
		}
	}
	return longest
}
