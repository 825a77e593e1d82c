package addons

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
)

const (
	// maxBalancers holds for a cluster whatever its account's quotas are.
	maxBalancers = 50
	// retryRefused is for refusals that end without a change in the cluster, such as a quota or a missing subnet.
	retryRefused = 15 * time.Second
	passTimeout  = 2 * time.Minute
)

// outcome is what became of a plan. It stands until the plan changes or it expires, since every change of an endpoint
// anywhere in the cluster causes a pass.
type outcome struct {
	plan              *plan
	hostname, refusal string
	expires           time.Time
}

// balance is one pass. An object at fault gets an event and holds up no other.
func (c *Controller) balance(ctx context.Context) (result reconciler.Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	w, err := c.observe(ctx)
	if errors.Is(err, kube.ErrNotListed) {
		return result, nil
	} else if err != nil {
		return result, err
	}
	claims, leaving := w.claims()
	existing, err := c.deps.Stacks.StackKeys(ctx, c.cluster.Account, c.cluster.keyPrefix())
	if err != nil {
		return result, err
	}
	maps.DeleteFunc(c.outcomes, func(_ string, o outcome) bool { return !time.Now().Before(o.expires) })
	maps.DeleteFunc(c.events, func(_ string, e event) bool { return time.Since(e.at) > eventLife })
	existing, stuck := c.remove(ctx, existing, claims)
	groups := map[string]bool{}
	for _, claim := range claims {
		p, fault := w.plan(claim, existing)
		if p != nil && !slices.Contains(existing, claim.key) {
			existing = append(existing, claim.key)
		}
		if p != nil {
			groups[backendGroup], groups[digest(claim.key)] = true, true
		}
		refused, failed := c.serve(ctx, claim, p, fault)
		if (refused || failed != nil) && slices.Contains(existing, claim.key) {
			stuck[claim.key] = aws.Errorf("ResourceInUse",
				"Its rules remain until the other Ingresses in the group are valid")
			failed = cmp.Or(failed, c.deps.Stacks.SetStackTargets(ctx, c.cluster.Account, claim.key, w.targets))
		}
		if err = cmp.Or(err, failed); refused {
			result.Revisit = retryRefused
		}
	}
	f := firewall{c.deps, c.cluster}
	err = cmp.Or(err, f.sweep(ctx, groups, false), f.openNodes(ctx, w.Interfaces))
	for _, o := range leaving {
		if stuck[o.key] == nil {
			err = cmp.Or(err, c.release(ctx, o))
		} else if refusal := refusalIn(stuck[o.key]); refusal != "" {
			c.report(ctx, o, refusal)
		}
	}
	for _, failed := range stuck {
		if result.Revisit = retryRefused; refusalIn(failed) == "" {
			err = cmp.Or(err, failed)
		}
	}
	return result, err
}

// remove deletes the stacks that nothing claims. It returns the keys that are left, and why some of them are.
func (c *Controller) remove(ctx context.Context, keys []string, claims []*claim) (left []string, stuck map[string]error) {
	stuck = map[string]error{}
	for _, key := range keys {
		if !slices.ContainsFunc(claims, func(c *claim) bool { return c.key == key }) {
			delete(c.outcomes, key)
			err := c.deps.Stacks.RemoveStack(ctx, c.cluster.Account, key, false)
			if err == nil {
				continue
			}
			stuck[key] = err
		}
		left = append(left, key)
	}
	return left, stuck
}

// plan returns either a plan or what its user has to put right.
func (w *world) plan(c *claim, existing []string) (p *plan, fault error) {
	switch {
	case !slices.Contains(w.Addons, Balancers) && (c.service == nil || forAddon(*c.service)):
		fault = fmt.Errorf("the add-on %s is not installed; install it with aws eks create-addon", Balancers)
	case len(existing) >= maxBalancers && !slices.Contains(existing, c.key):
		fault = fmt.Errorf("a cluster can have at most %d load balancers", maxBalancers)
	case c.service != nil:
		p, fault = w.planService(c.key, *c.service)
	default:
		p, fault = w.planIngresses(c.key, c.ingresses)
	}
	if fault != nil {
		return nil, fault
	}
	return p, nil
}

// serve carries a plan out and tells the claim's owners.
func (c *Controller) serve(ctx context.Context, claim *claim, p *plan, fault error) (refused bool, err error) {
	result := c.outcomes[claim.key]
	if fault != nil {
		delete(c.outcomes, claim.key)
		result = outcome{refusal: fault.Error()}
	} else if !reflect.DeepEqual(result.plan, p) {
		delete(c.outcomes, claim.key)
		if result, err = c.apply(ctx, p); err != nil {
			return false, err
		}
		c.outcomes[claim.key] = result
	}
	for _, o := range claim.owners {
		if fault == nil {
			err = cmp.Or(err, c.hold(ctx, o))
		}
		if result.refusal == "" {
			err = cmp.Or(err, c.publish(ctx, o, result.hostname))
		}
		c.report(ctx, o, result.refusal)
	}
	return result.refusal != "", err
}

func (c *Controller) apply(ctx context.Context, p *plan) (outcome, error) {
	hostname, err := c.ensure(ctx, p)
	if refusal := refusalIn(err); refusal != "" {
		return outcome{plan: p, refusal: refusal, expires: time.Now().Add(retryRefused)}, nil
	}
	return outcome{plan: p, hostname: hostname, expires: time.Now().Add(resync / 2)}, err
}

func (c *Controller) ensure(ctx context.Context, p *plan) (hostname string, err error) {
	f, stack := firewall{c.deps, c.cluster}, p.Stack
	add := func(name string, openings []opening) error {
		id, err := f.ensure(ctx, name, openings, true)
		stack.Balancer.SecurityGroups = append(slices.Clone(stack.Balancer.SecurityGroups), id)
		return err
	}
	if p.Balancer.SecurityGroups == nil {
		err = add(digest(p.Key), p.Openings)
	}
	if err == nil && p.Backend {
		err = cmp.Or(add(backendGroup, nil), f.openNodes(ctx, c.wanted.Load().Interfaces))
	}
	if err != nil {
		return "", err
	}
	endpoint, err := c.deps.Stacks.EnsureStack(ctx, c.cluster.Account, stack)
	if err == nil && p.Balancer.SecurityGroups == nil { // only now are the listeners of the other ports gone
		_, err = f.ensure(ctx, digest(p.Key), p.Openings, false)
	}
	return endpoint.DNSName, err
}

// refusalIn returns the text of an error that is the user's to put right, "" for any other.
func refusalIn(err error) string {
	if e, ok := errors.AsType[*aws.Error](err); ok && e.Status < http.StatusInternalServerError {
		return e.Code + ": " + e.Message
	}
	return ""
}
