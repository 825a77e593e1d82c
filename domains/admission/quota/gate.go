package quota

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/testfast"
)

const (
	// settleTime bounds what is done for a reservation after its call.
	settleTime = 5 * time.Second
	// lifeMargin is what a reservation outlives its call's deadline by: a write that was sent in time may
	// still be on its way.
	lifeMargin = 10 * time.Second
	// reserveTries bounds how often a counter is made that somebody else makes or removes meanwhile.
	reserveTries = 8
)

// Caller has an operation carried out; *messaging.Client is one. Its errors are *aws.Error.
type Caller interface {
	Call(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error)
}

// Gate reserves what a call takes of its account's quotas before the call is carried out, so that no number
// of calls at once, by however many gateways, comes to more than the limit.
type Gate struct {
	s    *Service
	next Caller
}

// Gate returns a Caller that lets through to next what the account's quotas allow.
func (s *Service) Gate(next Caller) *Gate { return &Gate{s, next} }

// Call carries a call out, or answers with the denial of the first quota that it would exceed. A store that
// cannot be asked is ServiceUnavailable: nothing is let through uncounted.
func (g *Gate) Call(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	if !g.s.deps.Enforce || op.QuotaUse == nil {
		return g.next.Call(ctx, call, op, in)
	}
	// A leader's fence guards what the call creates. Its reservation must be released even after the leader is deposed.
	held, err := g.s.reserve(kvstore.WithoutLeader(ctx), call, op.QuotaUse(call, in))
	if isClientError(err) && hasClientToken(in) {
		return g.repeat(ctx, call, op, in, err)
	}
	if err != nil {
		return nil, err
	}
	tracked, wrote := kvstore.TrackWrites(ctx)
	out, err := g.next.Call(fault.Point(tracked, "quota.reserved"), call, op, in)
	became := outcomeOf(err)
	if became == made && !wrote() && hasClientToken(in) {
		became = repeated
	}
	ctx = fault.Point(kvstore.WithoutLeader(ctx), "quota.carried_out")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleTime)
	defer cancel()
	g.s.settle(ctx, held, became)
	return out, err
}

// outcome is what became of a call.
type outcome int

const (
	made     outcome = iota // it took what it had reserved
	refused                 // it took nothing
	repeated                // it returned what an earlier call had created
	unknown                 // nobody can say; the count will
)

// outcomeOf tells the outcome by the error. A handler that refuses a call has left nothing behind.
func outcomeOf(err error) outcome {
	failed, ok := errors.AsType[*aws.Error](err)
	switch {
	case err == nil:
		return made
	case errors.Is(err, messaging.ErrNoResponder), errors.Is(err, messaging.ErrNotAccepted),
		errors.Is(err, kvstore.ErrFenced):
		return refused
	case !ok || failed.Status >= 500:
		return unknown
	}
	return refused
}

// held is one reservation.
type held struct {
	kind    quotaapi.Kind
	account string
	id      string
	amount  int64
}

func (h held) key() string { return recordKey(h.account, h.kind.Dimension) }

// reserve reserves all of uses, or nothing and answers why not.
func (s *Service) reserve(ctx context.Context, call *aws.Call, uses []aws.Use) ([]held, error) {
	var all []held
	for _, use := range merged(uses) {
		k, err := s.kind(use.Dimension)
		if err != nil {
			return nil, aws.InternalFailure().WithCause(err) // the table of operations is wrong
		}
		h := held{kind: k, account: call.Account, id: rand.Text(), amount: use.Amount}
		limit := s.limitOf(ctx, call.Account, k)
		if limit == quotaapi.Unlimited {
			continue
		}
		err = s.reserveOne(ctx, h, limit, time.Until(call.Deadline))
		if _, denied := errors.AsType[*aws.Error](err); denied && k.Private {
			s.recount(ctx, h)
			// The reconciler or another gateway may have lowered the counter first, so try again in any case.
			err = s.reserveOne(ctx, h, limit, time.Until(call.Deadline))
		}
		if err == nil {
			all = append(all, h)
			continue
		}
		all = append(all, h) // an answer that was lost may have been a success
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleTime)
		defer cancel()
		s.settle(ctx, all, refused)
		if _, denied := errors.AsType[*aws.Error](err); denied {
			return nil, err
		}
		return nil, aws.Unavailable("The account's quotas cannot be read now; try again.").WithCause(err)
	}
	return all, nil
}

// merged sums the uses of each dimension, in the order of their names, so that two calls reserve in one order.
func merged(uses []aws.Use) []aws.Use {
	var out []aws.Use
	for _, u := range uses {
		i := slices.IndexFunc(out, func(o aws.Use) bool { return o.Dimension == u.Dimension })
		if i < 0 {
			out = append(out, u)
		} else {
			out[i].Amount += u.Amount
		}
	}
	out = slices.DeleteFunc(out, func(u aws.Use) bool { return u.Amount <= 0 })
	slices.SortFunc(out, func(a, b aws.Use) int { return strings.Compare(a.Dimension, b.Dimension) })
	return out
}

// limitOf is the limit of an account. One of its own that cannot be read counts as none: an account is not
// shut out by a record that is broken.
func (s *Service) limitOf(ctx context.Context, account string, k quotaapi.Kind) int64 {
	own, _, err := s.limits.Get(ctx, recordKey(account, k.Dimension))
	if err == nil {
		err = quotaapi.CheckLimit(own.Limit)
	}
	switch {
	case err == nil:
		return own.Limit
	case !errors.Is(err, kvstore.ErrNotFound):
		s.deps.Log.Warn("cannot read the account's quota override; using the configured limit",
			"account", account, "dimension", k.Dimension, "limit", s.configured(k), "error", err)
	}
	return s.configured(k)
}

// reserveOne adds a reservation to a counter, or answers the denial of its kind.
func (s *Service) reserveOne(ctx context.Context, h held, limit int64, life time.Duration) error {
	add := func(r *usageRecord) error {
		if r.Used+r.reserved() > limit-h.amount {
			return h.kind.Denied(limit)
		}
		if r.Reservations == nil {
			r.Reservations = map[string]reservation{}
		}
		life := (max(life, 0) + lifeMargin) / testfast.Divisor
		r.Reservations[h.id] = reservation{Amount: h.amount, LifeMS: life.Milliseconds(), By: s.deps.Node}
		return nil
	}
	if err := s.counters.Do(ctx, h.key(), add); !errors.Is(err, kvstore.ErrNotFound) {
		return err
	}
	// Callers take turns here, so that only the first one counts the account's records.
	release, err := s.turns.Take(ctx, h.key())
	if err != nil {
		return err
	}
	defer release()
	for range reserveTries {
		err = s.counters.Do(ctx, h.key(), add)
		if !errors.Is(err, kvstore.ErrNotFound) {
			return err
		}
		// The account's first: what it had before it was counted is counted here.
		first := &usageRecord{}
		if first.Used, err = s.enumerate(ctx, h.account, h.kind); err != nil {
			return err
		}
		if err = add(first); err != nil {
			return err
		}
		if _, err = s.usage.Create(ctx, h.key(), first); !errors.Is(err, kvstore.ErrConflict) {
			return err
		}
	}
	return err
}

// enumerate counts what an account has of a kind, as the leader of the bucket has it.
func (s *Service) enumerate(ctx context.Context, account string, k quotaapi.Kind) (used int64, err error) {
	if k.Private {
		found, err := remote{s, k.Bucket}.ask(ctx, true)
		if errors.Is(err, messaging.ErrNoResponders) {
			return 0, nil // all daemons run an older release; the reconciler raises the counter after the upgrade
		}
		return found.of(account, k).amount, err
	}
	for e, err := range s.deps.Open(k.Bucket).List(ctx, account+"."+k.Token+".") {
		if err != nil {
			return 0, err
		}
		n, err := amountOf(k, e.Value)
		if err != nil {
			return 0, fmt.Errorf("count %s: %s: %w", k.Dimension, e.Key, err)
		}
		used += n
	}
	return used, nil
}

func amountOf(k quotaapi.Kind, value []byte) (int64, error) {
	if k.Amount == nil {
		return 1, nil
	}
	return k.Amount(value)
}

// settle ends reservations after their call. One that it cannot end expires, and the count makes good for it.
func (s *Service) settle(ctx context.Context, all []held, became outcome) {
	if became == unknown {
		return
	}
	for _, h := range all {
		if err := s.settleOne(ctx, h, became); err != nil && !errors.Is(err, kvstore.ErrNotFound) {
			s.deps.Log.Warn("cannot settle a quota reservation; leaving it to expire",
				"account", h.account, "dimension", h.kind.Dimension, "error", err)
		}
	}
}

func (s *Service) settleOne(ctx context.Context, h held, became outcome) error {
	return s.counters.Do(ctx, h.key(), func(r *usageRecord) error {
		if _, there := r.Reservations[h.id]; !there {
			return nil // it has expired, and whatever it made is counted
		}
		delete(r.Reservations, h.id)
		if became == made {
			r.Used += h.amount
		}
		return nil
	})
}
