package alarms

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// actionTimeout outlasts the failover of a queue, because a publication that is repeated may arrive twice.
	actionTimeout  = 30 * time.Second
	maxActionRetry = 30 * time.Second
	// actionsPerPass bounds the actions that a crash can repeat, and keeps their outcomes within one batch.
	actionsPerPass = 32
	maxFailure     = 500

	// functionPrincipal is the principal that a function's policy must allow.
	functionPrincipal = "lambda.alarms.cloudwatch.amazonaws.com"

	// codeCancelled is the outcome of a withdrawn action, which is no fault of its alarm.
	codeCancelled = "ActionCancelled"
)

// actionLoop executes the pending actions of one account. Those of one alarm and target run in order.
type actionLoop struct {
	service *Service
	account string
	log     *slog.Logger
	// retryAt has the actions whose last attempt failed, by ID.
	retryAt map[string]time.Time
}

type attempt struct {
	action *pendingAction
	err    error
}

func (l *actionLoop) pass(ctx context.Context) (time.Duration, error) {
	if ready, next := l.ready(l.service.records.Snapshot(l.account)); len(ready) == 0 {
		return until(next), nil
	}
	// The copy in memory may not show yet that the previous pass has finished its actions.
	snap, err := l.service.records.Read(ctx, l.account)
	if err != nil {
		return 0, err
	}
	attempts, _ := l.ready(snap)
	started := inParallel(attempts, time.Second, func(a *attempt) { a.err = l.try(ctx, snap, a.action) })
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	finished := slices.DeleteFunc(attempts[:started], func(a *attempt) bool {
		if !isTemporary(a.err) {
			return false
		}
		if _, repeated := l.retryAt[a.action.ID]; !repeated {
			l.log.Warn("cannot execute an alarm's action; retrying", "action", a.action.Target, "error", a.err)
		}
		pause := min(max(time.Since(a.action.Created)/10, time.Second), maxActionRetry)
		l.retryAt[a.action.ID] = time.Now().Add(pause)
		return true
	})
	if len(finished) > 0 {
		err = l.service.commit(ctx, l.account, func(c *change) error {
			for _, a := range finished {
				c.finishAction(a.action, failureText(a.err))
			}
			return nil
		})
	}
	return time.Millisecond, err
}

// ready returns the actions to attempt now, and the time of the next retry.
func (l *actionLoop) ready(snap *records.Snapshot) (attempts []*attempt, next time.Time) {
	type lane struct{ alarm, target string }
	busy := map[lane]bool{}
	retryAt := map[string]time.Time{}
	var retries []*attempt
	for id, record := range snap.All(kindAction) {
		action := record.(*pendingAction)
		key := lane{action.AlarmName, action.Target}
		if busy[key] {
			continue
		}
		busy[key] = true
		at, failed := l.retryAt[id]
		if !failed {
			attempts = append(attempts, &attempt{action: action})
			continue
		}
		retryAt[id] = at
		next = earliest(next, at)
		if !at.After(time.Now()) {
			retries = append(retries, &attempt{action: action})
		}
	}
	l.retryAt = retryAt
	attempts = append(attempts, retries...) // a failing target must not hold up the others
	return attempts[:min(len(attempts), actionsPerPass)], next
}

func (l *actionLoop) try(ctx context.Context, snap *records.Snapshot, action *pendingAction) error {
	if isWithdrawn(findAlarm(snap, action.AlarmName), action) {
		return aws.Errorf(codeCancelled, "The alarm changed before the action could be executed.")
	}
	if l.service.host.Clock.Remaining(action.Created, lifetimeOf(action)) < 0 {
		return refused("The action could not be executed in time.")
	}
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	return l.service.execute(ctx, action)
}

// isWithdrawn reports whether an action would now act on a false alarm. a is nil if the alarm was deleted. Messages
// are never withdrawn, because they report what has happened.
func isWithdrawn(a *alarm, action *pendingAction) bool {
	if t, _ := parseTarget(action.Target); t.notifies() {
		return false
	}
	return a == nil || !a.ActionsEnabled || a.State.Value != action.State ||
		!slices.Contains(a.actionsOf(action.State), action.Target) ||
		action.Instance != "" && action.Instance != instanceOf(a.Metric.Dimensions)
}

// lifetimeOf returns how long an action is retried. A late message is still useful, but late scaling is not.
func lifetimeOf(action *pendingAction) time.Duration {
	t, _ := parseTarget(action.Target)
	switch {
	case t.scales():
		return 5 * time.Minute
	case t.kind == targetInstance:
		return time.Hour
	}
	return day
}

// execute makes one attempt at an action.
func (s *Service) execute(ctx context.Context, action *pendingAction) error {
	t, err := parseTarget(action.Target)
	if err != nil {
		return err
	}
	identity := aws.Identity{Service: servicePrincipal, Account: action.Account, SourceARN: action.AlarmARN}
	switch t.kind {
	case targetTopic:
		identity.NeedsPolicy = true
		in := &sns.PublishInput{
			TopicArn: new(action.Target),
			Subject:  new(action.Subject),
			Message:  new(action.Message),
		}
		_, err := s.host.Client(identity).Call(ctx, sns.Service, sns.OpPublish, in)
		return err
	case targetFunction:
		identity.Service = functionPrincipal
		identity.NeedsPolicy = true
		return lambdaapi.SendEvent(ctx, s.host.Client(identity), action.Target, []byte(action.Message))
	case targetInstance:
		return actOnInstance(ctx, s.host.Client(identity), t.verb, action.Instance)
	case targetGroupPolicy:
		return executePolicy(ctx, s.targets.GroupPolicies, action)
	}
	return executePolicy(ctx, s.targets.ApplicationPolicies, action)
}

func executePolicy(ctx context.Context, policies cloudwatchapi.ScalingPolicies, action *pendingAction) error {
	err := cloudwatchapi.ErrNoPolicy
	if policies != nil {
		err = policies.Execute(ctx, cloudwatchapi.Breach{
			Account:   action.Account,
			PolicyARN: action.Target,
			AlarmName: action.AlarmName,
			AlarmARN:  action.AlarmARN,
			State:     action.State,
			Threshold: action.Threshold,
			Values:    slices.Clone(action.Values),
			Time:      action.PeriodEnd,
		})
	}
	if errors.Is(err, cloudwatchapi.ErrNoPolicy) {
		return refused("The scaling policy does not exist.")
	}
	return err
}

func refused(message string) error { return aws.Errorf("ActionFailed", "%s", message) }

// isTemporary reports whether a failed action may succeed without any change by the user.
func isTemporary(err error) bool {
	refusal, ok := errors.AsType[*aws.Error](err)
	if !ok {
		return err != nil
	}
	if refusal.Status >= http.StatusInternalServerError || refusal.Status == http.StatusTooManyRequests {
		return true
	}
	temporary := []string{"Throttl", "LimitExceeded", "TooManyRequests", "Unavailable", "Internal", "ServiceException"}
	return slices.ContainsFunc(temporary, func(part string) bool {
		return strings.Contains(refusal.Code, part)
	})
}

// failureText returns what the account may see of an error, or "" for nil.
func failureText(err error) string {
	if refusal, ok := errors.AsType[*aws.Error](err); ok {
		return clip(refusal.Code+": "+refusal.Message, maxFailure)
	}
	if err != nil {
		return "The target is unavailable."
	}
	return ""
}
