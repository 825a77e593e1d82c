package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// partCache has the parts of a phase's own instances, which are never modified.
type partCache struct {
	mu    sync.Mutex
	parts map[*store.Instance][]provider.Part
}

func (p *phase) partsOf(r store.Resource, instance *store.Instance) []provider.Part {
	p.parts.mu.Lock()
	defer p.parts.mu.Unlock()
	parts, cached := p.parts.parts[instance]
	if !cached {
		parts = p.engine.partsOf(p.stack, r, instance)
		if p.parts.parts == nil {
			p.parts.parts = map[*store.Instance][]provider.Part{}
		}
		p.parts.parts[instance] = parts
	}
	return parts
}

// ownOwners returns the owners in the phase's stack.
func (p *phase) ownOwners() ownersByPart {
	owners := ownersByPart{}
	if p.stack.Status == api.StackStatusDeleteInProgress || p.stack.Status == api.StackStatusRollbackInProgress {
		return owners // none of them stays
	}
	for _, r := range p.journal.all() {
		instance, pending := declaring(r)
		owners.add(p.stack, r, instance, pending, p.partsOf(r, instance))
	}
	return owners
}

// foreignOwners returns the owners in each other stack of the account.
func (p *phase) foreignOwners(ctx context.Context) (_ *records.Snapshot, all []ownersByPart, _ error) {
	snap, err := p.engine.Store.Read(ctx, p.stack.Account)
	if err != nil {
		return nil, nil, aws.Unavailable("The other stacks cannot be read.").WithCause(err)
	}
	for stack := range records.Each[store.Stack](snap) {
		if stack.ID == p.stack.ID {
			continue
		}
		owners, err := p.engine.storedOwners(snap, stack)
		if err != nil { // one damaged stack must not block all others
			p.engine.Host.Log.Warn("cannot read what a stack declares", "stack", stack.ARN, "error", err)
		}
		all = append(all, owners)
	}
	return snap, all, nil
}

// lockParts keeps others from deciding about the parts until unlock is called.
func (p *phase) lockParts(parts []provider.Part) (unlock func()) {
	index := &p.engine.parts
	var locks []int
	for _, part := range parts {
		locks = append(locks, index.lockOf(p.stack.Account, part.Name))
	}
	slices.Sort(locks)
	locks = slices.Compact(locks)
	for _, i := range locks {
		index.locks[i].Lock()
	}
	return func() {
		for _, i := range locks {
			index.locks[i].Unlock()
		}
	}
}

// awaitRemovals waits for those that were decided before a step was recorded, and would undo it.
func (p *phase) awaitRemovals(r store.Resource) {
	if r.Step.Action != store.Delete {
		p.lockParts(p.partsOf(r, &r.Step.Instance))()
	}
}

// stepOwners implements provider.Owners for one step.
type stepOwners struct {
	*phase
	step store.Step
}

func (s stepOwners) Release(ctx context.Context, names []provider.Part, remove func() error) error {
	defer s.lockParts(names)()
	snap, all, err := s.foreignOwners(ctx)
	if err != nil {
		return err
	}
	kept := false
	for _, owners := range slices.Insert(all, 0, s.ownOwners()) {
		for _, part := range names {
			for _, o := range owners[part.Name] {
				switch {
				case o.instanceID == s.step.Instance.ID:
				case o.pending:
					kept = true
				case o.content == digest(part):
					return nil
				default:
					return s.reapply(ctx, snap, o, part.Name)
				}
			}
		}
	}
	if kept {
		return nil
	}
	return remove()
}

func (s stepOwners) Reapply(ctx context.Context, prefix string) error {
	snap, all, err := s.foreignOwners(ctx)
	if err != nil {
		return err
	}
	names := map[string]bool{}
	for _, owners := range append(all, s.ownOwners()) {
		for name := range owners {
			if strings.HasPrefix(name, prefix) {
				names[name] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if err := s.reapplyAny(ctx, snap, all, name); err != nil {
			return err
		}
	}
	return nil
}

func (s stepOwners) reapplyAny(ctx context.Context, snap *records.Snapshot, foreign []ownersByPart, name string) error {
	defer s.lockParts([]provider.Part{{Name: name}})()
	var candidates []owner
	for _, owners := range slices.Concat([]ownersByPart{s.ownOwners()}, foreign) {
		candidates = append(candidates, owners[name]...)
	}
	if slices.ContainsFunc(candidates, func(o owner) bool { return o.instanceID == s.step.Instance.ID }) {
		return nil // the step has just set it
	}
	if i := slices.IndexFunc(candidates, func(o owner) bool { return !o.pending }); i >= 0 {
		return s.reapply(ctx, snap, candidates[i], name)
	}
	return nil
}

// reapply sets a part as its owner declares it. The calls belong to this step, and use its identity.
func (s stepOwners) reapply(ctx context.Context, snap *records.Snapshot, o owner, name string) error {
	r := s.journal.get(o.logicalID)
	if o.stack.ID != s.stack.ID {
		resources, err := s.engine.Store.Resources(snap, records.Find[store.Stack](snap, o.stack.ID))
		if err != nil {
			return err
		}
		r = resources[o.logicalID]
	}
	if r.Current == nil {
		return nil
	}
	request := s.engine.newRequest(o.stack, r, *r.Current)
	request.API = s.apiFor(s.step)
	request.Token = s.step.Token
	request.Resumed = true
	request.Save = func(context.Context) error { return nil }
	secrets := &references{api: request.API}
	var err error
	if request.Properties, err = secrets.properties(ctx, r.Type, r.Current.Definition, false); err == nil {
		err = s.engine.handler(r.Type).(provider.Sharer).Reapply(ctx, request, name)
	}
	if err == nil || Transient(err) {
		return err
	}
	reason := Redact(Reason(err), secrets.values())
	return provider.Failf("The %s cannot be returned to %s: %s", name, s.describe(o), reason)
}

func (p *phase) describe(o owner) string {
	if o.stack.ID == p.stack.ID {
		return "resource " + o.logicalID
	}
	return fmt.Sprintf("resource %s of stack %s", o.logicalID, o.stack.Name)
}

// checkParts fails if an instance gives a part another content than one of the owners does. A disagreement that existed
// before the operation is accepted, so that such a stack can still be updated.
func (p *phase) checkParts(r store.Resource, instance *store.Instance, all []ownersByPart) error {
	for _, part := range p.partsOf(r, instance) {
		for _, owners := range all {
			for _, o := range owners[part.Name] {
				self := o.stack.ID == p.stack.ID && o.logicalID == r.LogicalID
				if self || o.content == digest(part) || p.disagreedBefore(r, o, part.Name) {
					continue
				}
				return provider.Failf("The %s is also declared by %s, with different content. "+
					"Only one of them can apply: merge them, or remove one.", part.Name, p.describe(o))
			}
		}
	}
	return nil
}

func (p *phase) disagreedBefore(r store.Resource, o owner, name string) bool {
	own, found := p.earlierPart(r, name)
	if !found || o.stack.ID != p.stack.ID {
		return found && digest(own) != o.content
	}
	other, found := p.earlierPart(p.journal.get(o.logicalID), name)
	return found && own.Content != other.Content
}

// earlierPart returns a part as a resource declared it before the operation.
func (p *phase) earlierPart(r store.Resource, name string) (provider.Part, bool) {
	if p.stack.Status != api.StackStatusUpdateInProgress {
		return provider.Part{}, false
	}
	earlier := r.Current
	if r.Touched {
		earlier = r.Before
	}
	parts := p.partsOf(r, earlier)
	if i := slices.IndexFunc(parts, func(part provider.Part) bool { return part.Name == name }); i >= 0 {
		return parts[i], true
	}
	return provider.Part{}, false
}

// checkForeignParts keeps a step from overwriting what another stack declares.
func (p *phase) checkForeignParts(ctx context.Context, r store.Resource, step store.Step) error {
	if len(p.partsOf(r, &step.Instance)) == 0 {
		return nil
	}
	_, all, err := p.foreignOwners(ctx)
	if err != nil {
		return err
	}
	return p.checkParts(r, &step.Instance, all)
}

// failDisagreements fails the deployed resources that disagree about a part. Before all are deployed, a part may still
// be on its way from one resource to another.
func (p *phase) failDisagreements(ctx context.Context, deployed graph) error {
	own := ownersByPart{}
	for id := range deployed {
		r := p.journal.get(id)
		own.add(p.stack, r, r.Current, false, p.partsOf(r, r.Current))
	}
	if len(own) == 0 {
		return nil
	}
	_, all, err := p.foreignOwners(ctx)
	if err != nil {
		return err
	}
	all = append(all, own)
	for id := range deployed {
		r := p.journal.get(id)
		if r.DoneIn != p.id {
			continue // it has not changed
		}
		if err := p.checkParts(r, r.Current, all); err != nil {
			verb, _, _ := strings.Cut(r.Status, "_")
			r.FailedIn = p.id
			p.report(r, r.PhysicalID, verb+failed, Reason(err))
		}
	}
	return nil
}
