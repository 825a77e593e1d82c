package engine

import (
	"crypto/sha256"
	"hash/maphash"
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

// ownersByPart has the owners by the name of the part.
type ownersByPart map[string][]owner

func digest(part provider.Part) [sha256.Size]byte { return sha256.Sum256([]byte(part.Content)) }

// partIndex caches the parts of stacks, so that a step need not decrypt all stacks of its account. Memory is enough
// for the locks, because one node runs all stacks.
type partIndex struct {
	mu     sync.Mutex
	stacks map[stackKey]indexedStack

	seed  maphash.Seed
	once  sync.Once
	locks [256]sync.Mutex
}

type indexedStack struct {
	revision int
	owners   ownersByPart
}

func (x *partIndex) clear() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.stacks = nil
}

// lockOf returns the position in locks of the mutex that covers a part.
func (x *partIndex) lockOf(account, name string) int {
	x.once.Do(func() { x.seed = maphash.MakeSeed() })
	return int(maphash.String(x.seed, account+" "+name) % uint64(len(x.locks)))
}

// storedOwners returns the owners in a stack's stored resources. The caller must not change the result.
func (e *Engine) storedOwners(snap *records.Snapshot, stack *store.Stack) (ownersByPart, error) {
	key := stackKey{stack.Account, stack.ID}
	e.parts.mu.Lock()
	defer e.parts.mu.Unlock()
	if cached, ok := e.parts.stacks[key]; ok && cached.revision == stack.Revision {
		return cached.owners, nil
	}
	resources, err := e.Store.Resources(snap, stack)
	if err != nil {
		return nil, err
	}
	if e.parts.stacks == nil {
		e.parts.stacks = map[stackKey]indexedStack{}
	}
	owners := ownersByPart{}
	for _, r := range resources {
		instance, pending := declaring(r)
		owners.add(stack, r, instance, pending, e.partsOf(stack, r, instance))
	}
	e.parts.stacks[key] = indexedStack{revision: stack.Revision, owners: owners}
	return owners, nil
}

func (o ownersByPart) add(
	stack *store.Stack, r store.Resource, instance *store.Instance, pending bool, parts []provider.Part,
) {
	for _, part := range parts {
		o[part.Name] = append(o[part.Name], owner{
			stack: stack, logicalID: r.LogicalID, instanceID: instance.ID, content: digest(part), pending: pending,
		})
	}
}

// declaring returns the instance whose parts must exist, or nil. During a step, that is the step's target: otherwise
// two resources that drop a part together would each leave it to the other.
func declaring(r store.Resource) (_ *store.Instance, pending bool) {
	switch step := r.Step; {
	case step != nil && step.Action != store.Delete:
		return &step.Instance, true
	case r.Current == nil || !r.Current.Ready || step != nil && step.Instance.ID == r.Current.ID:
		return nil, false
	}
	return r.Current, false
}

// partsOf returns the parts that an instance declares. The instance may be nil.
func (e *Engine) partsOf(stack *store.Stack, r store.Resource, instance *store.Instance) []provider.Part {
	sharer, ok := e.handler(r.Type).(provider.Sharer)
	if !ok || instance == nil {
		return nil
	}
	request := e.newRequest(stack, r, *instance)
	request.Properties = decodeObject(instance.Definition.Properties)
	return sharer.Parts(request)
}
