package engine

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// owner is a resource that declares a part.
type owner struct {
	stack     *store.Stack
	logicalID string
	// instanceID identifies the physical resource.
	instanceID string
	content    [sha256.Size]byte
	// pending means that a step is about to set the part.
	pending bool
}

// declaredPart is a provider.Part without its content, which may be large or secret.
type declaredPart struct {
	name    string
	content [sha256.Size]byte
}

func declared(part provider.Part) declaredPart {
	return declaredPart{name: part.Name, content: sha256.Sum256([]byte(part.Content))}
}

// ownersByPart has the owners by the name of the part.
type ownersByPart map[string][]owner

// names returns the sorted names of the parts that have a prefix.
func (o ownersByPart) names(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o)), func(name string) bool {
		return !strings.HasPrefix(name, prefix)
	})
}

// partIndex caches the parts of stacks, so that a step need not decrypt all stacks of its account. Memory is enough
// for the locks, because one node runs all stacks.
type partIndex struct {
	stacks sync.Map // of indexedStack, by stackKey
	locks  sync.Map // of channels that are closed on release, by account and name
}

type indexedStack struct {
	revision int
	owners   ownersByPart
}

// lock keeps others from deciding about a part until unlock is called.
func (x *partIndex) lock(ctx context.Context, account, name string) (unlock func(), _ error) {
	key, released := [2]string{account, name}, make(chan struct{})
	for {
		holder, held := x.locks.LoadOrStore(key, released)
		if !held {
			return func() {
				x.locks.Delete(key)
				close(released)
			}, nil
		}
		select {
		case <-holder.(chan struct{}):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// forgetDeletedStacks keeps the index from growing.
func (e *Engine) forgetDeletedStacks() {
	for key := range e.parts.stacks.Range {
		if k := key.(stackKey); records.Find[store.Stack](e.Store.Records.Snapshot(k.account), k.id) == nil {
			e.parts.stacks.Delete(key)
		}
	}
}

// storedOwners returns the owners in a stack's stored resources. The caller must not change the result.
func (e *Engine) storedOwners(snap *records.Snapshot, stack *store.Stack) (ownersByPart, error) {
	key := stackKey{account: stack.Account, id: stack.ID}
	if cached, ok := e.parts.stacks.Load(key); ok && cached.(indexedStack).revision == stack.Revision {
		return cached.(indexedStack).owners, nil
	}
	resources, err := e.Store.Resources(snap, stack)
	if err != nil {
		return nil, err
	}
	owners := ownersByPart{}
	partsOf := func(r store.Resource, instance *store.Instance) []declaredPart { return e.partsOf(stack, r, instance) }
	for _, r := range resources {
		owners.add(stack, r, partsOf)
	}
	e.parts.stacks.Store(key, indexedStack{revision: stack.Revision, owners: owners})
	return owners, nil
}

func (o ownersByPart) add(
	stack *store.Stack, r store.Resource, partsOf func(store.Resource, *store.Instance) []declaredPart,
) {
	instance, inStep := declaring(r)
	var unchanged []declaredPart
	if inStep && r.Step.Action == store.Update {
		unchanged = partsOf(r, r.Current)
	}
	for _, part := range partsOf(r, instance) {
		o[part.name] = append(o[part.name], owner{
			stack: stack, logicalID: r.LogicalID, instanceID: instance.ID, content: part.content,
			pending: inStep && !slices.Contains(unchanged, part),
		})
	}
}

// declaring returns the instance whose parts must exist, or nil. During a step, that is the step's target: otherwise
// two resources that drop a part together would each leave it to the other.
func declaring(r store.Resource) (_ *store.Instance, inStep bool) {
	switch step := r.Step; {
	case step != nil && step.Action != store.Delete:
		return &step.Instance, true
	case r.Current == nil || !r.Current.Ready || step != nil && step.Instance.ID == r.Current.ID:
		return nil, false
	}
	return r.Current, false
}

// partsOf returns the parts that an instance declares. The instance may be nil.
func (e *Engine) partsOf(stack *store.Stack, r store.Resource, instance *store.Instance) (parts []declaredPart) {
	sharer, ok := e.handler(r.Type).(provider.Sharer)
	if !ok || instance == nil || !sharer.Shares() {
		return nil
	}
	request := e.newRequest(stack, r, *instance)
	request.Properties = decodeObject(instance.Definition.Properties)
	for _, part := range sharer.Parts(request) {
		parts = append(parts, declared(part))
	}
	return parts
}
