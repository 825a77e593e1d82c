package iam

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/iam/iamapi"
	"github.com/mulgadc/spinifex/domains/iam/managed"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// How the directory keeps up with the store.
const (
	// lookAfter is how often the directory asks the store's leader whether it has seen everything.
	lookAfter = time.Second
	// staleAfter is how old the last good answer to that may be. Without one the directory decides nothing.
	staleAfter = 5 * time.Second
	// catchUpTime is how long a question that would be answered "no" waits for what was written before.
	catchUpTime = time.Second
)

// ErrNotReady: the directory has not seen the records, or not lately enough to decide by them.
var ErrNotReady = errors.New("iam: user and policy records are temporarily unavailable")

// Directory is a gateway's view of the users, groups, roles and policies of all accounts, kept up to date by
// a watch. It finds keys and decides who may do what, from memory.
type Directory struct {
	bucket *kvstore.Bucket
	used   *kvstore.Store[usedRecord]
	sealer *seal.Sealer
	log    *slog.Logger
	cache  *policy.Cache
	// replicated is set once the bucket is known to have more than one replica.
	replicated atomic.Bool
	gaps       kvstore.Gaps

	gate        FormatGate
	compat      *compat.Gate
	awsPolicies *managed.Cache
	devKeyID    string // empty in a real cloud

	mu sync.RWMutex
	// Everything below is protected by mu.
	view    *view
	applied uint64        // the last revision that is in view
	moved   chan struct{} // closed when applied grows
	seen    time.Time     // when everything that the leader had was in view
	uses    map[string]usedRecord
	edition managed.Edition // at least as recent as seen
}

// view is the records, decoded.
type view struct {
	users    map[string]*userRecord // by key
	groups   map[string]*groupRecord
	groupIDs map[string]string // keys by account and id
	roles    map[string]*roleRecord
	policies map[string]*policyRecord
	others   map[string]*head          // instance profiles, certificates, providers and MFA devices
	accounts map[string]*accountRecord // by key
	configs  map[string]*configRecord  // by key
	signOuts map[string]*signOutRecord // by key
	signOn   map[string]*signOnRecord  // by key
	mappings map[string]*mappingRecord // by key
	keys     map[string]string         // the key of the user, or of the account for its root user, by access key id
	secrets  sync.Map                  // of access key id to *openedSecret, for the keys that have been used

	organization iamapi.Organization // zero without the first account
	controls     controls
}

func newView() *view {
	return &view{
		users: map[string]*userRecord{}, groups: map[string]*groupRecord{}, groupIDs: map[string]string{}, roles: map[string]*roleRecord{},
		policies: map[string]*policyRecord{}, others: map[string]*head{}, accounts: map[string]*accountRecord{}, keys: map[string]string{},
		configs:  map[string]*configRecord{},
		signOuts: map[string]*signOutRecord{},
		signOn:   map[string]*signOnRecord{},
		mappings: map[string]*mappingRecord{},
	}
}

// NewDirectory makes a Directory of the bucket named Bucket. It sees nothing until Run runs.
func NewDirectory(bucket *kvstore.Bucket, sealer *seal.Sealer, log *slog.Logger) *Directory {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Directory{
		bucket: bucket, used: kvstore.NewStore[usedRecord](bucket, recordVersion), sealer: sealer, log: log, cache: policy.NewCache(maxCompiled),
		moved: make(chan struct{}), uses: map[string]usedRecord{}, awsPolicies: managed.NewCache(),
	}
}

// Run follows the records until ctx ends, and writes now and then when keys and roles were used.
func (d *Directory) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { d.confirm(ctx) })
	loops.Go(func() { d.noteUses(ctx) })
	f := &following{d: d, initial: d.initialSequence(ctx)}
	_ = kvstore.NewTrail(d.bucket, f.begin, f.step, d.log).Run(ctx) // it ends with ctx alone
	return nil
}

// initialSequence returns the sequence of the last write before the directory follows the bucket, or 0 if the store is
// unavailable. That write may be a delete marker that has expired. The trail then never delivers it, and on a full
// disk it cannot write a later one either.
func (d *Directory) initialSequence(ctx context.Context) uint64 {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	sequence, err := d.bucket.Sequence(ctx)
	if err != nil {
		return 0
	}
	return sequence
}

// following applies changes to the view. What was there before a break is replaced once all of it is read again.
type following struct {
	d     *Directory
	next  *view // being read; nil once it is the directory's
	last  uint64
	ready bool
	// initial is a sequence that the first complete view includes.
	initial uint64
}

func (f *following) begin() {
	f.next, f.last, f.ready = newView(), f.initial, false
	f.initial = 0 // a later view may be of a restored bucket
}

// step is told of writes to reserved keys, too: they are among those that the store's leader counts.
func (f *following) step(c kvstore.Change) {
	f.last = max(f.last, c.Rev)
	if !f.ready && !c.Ready {
		if !c.Reserved {
			f.d.apply(f.next, c.Entry)
		}
		return
	}
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	switch {
	case c.Ready:
		f.d.view, f.next, f.ready = f.next, nil, true
	case !c.Reserved:
		f.d.apply(f.d.view, c.Entry)
	}
	if c.Ready {
		f.d.gaps.Add(1) // a new view may have skipped any write
	} else if c.Rev > f.d.applied+1 {
		f.d.gaps.Add(f.d.applied + 1)
	}
	f.d.advance(f.last)
}

// advance says that the view has everything up to a revision. d.mu is held.
func (d *Directory) advance(rev uint64) {
	d.applied = rev
	close(d.moved)
	d.moved = make(chan struct{})
}

// apply puts one entry into a view. A record that cannot be read is left out, which can only take from
// somebody what the record would give.
func (d *Directory) apply(v *view, e kvstore.Entry) {
	parts := strings.SplitN(e.Key, ".", 3)
	if len(parts) != 3 {
		return
	}
	var err error
	switch parts[1] {
	case kindUser:
		if old := v.users[e.Key]; old != nil {
			v.dropKeys(e.Key, old.Keys)
		}
		var u *userRecord
		if u, err = put(v.users, e); u != nil {
			v.addKeys(e.Key, u.Keys)
		}
	case kindGroup:
		if old := v.groups[e.Key]; old != nil && v.groupIDs[parts[0]+old.ID] == e.Key {
			delete(v.groupIDs, parts[0]+old.ID)
		}
		var g *groupRecord
		if g, err = put(v.groups, e); g != nil {
			v.groupIDs[parts[0]+g.ID] = e.Key
		}
	case kindRole:
		_, err = put(v.roles, e)
	case kindPolicy:
		_, err = put(v.policies, e)
	case kindProfile, kindCert, kindOIDC, kindSAML, kindMFA:
		_, err = put(v.others, e)
	case kindConfig:
		_, err = put(v.configs, e)
	case kindSignOn:
		_, err = put(v.signOn, e)
	case kindMapping:
		_, err = put(v.mappings, e)
	case kindSignOut:
		if _, err = put(v.signOuts, e); err != nil { // fail closed: without the record, revoked sessions would work
			v.signOuts[e.Key] = &signOutRecord{Through: e.Created}
		}
	case kindAccount:
		if old := v.accounts[e.Key]; old != nil {
			v.dropKeys(e.Key, old.Root)
		}
		var a *accountRecord
		if a, err = put(v.accounts, e); a != nil {
			v.addKeys(e.Key, a.Root)
		}
		if a != nil && a.ID == AdministratorAccount {
			v.organization = organizationOf(a.Created)
		}
	case kindControl:
		d.applyControls(v, e)
	}
	if err != nil {
		d.log.Error("cannot read user or policy record; treating it as missing", "key", e.Key, "error", err)
	}
}

func (v *view) addKeys(owner string, keys []accessKey) {
	for _, k := range keys {
		v.keys[k.ID] = owner
	}
}

func (v *view) dropKeys(owner string, keys []accessKey) {
	for _, k := range keys {
		v.secrets.Delete(k.ID)
		if v.keys[k.ID] == owner {
			delete(v.keys, k.ID)
		}
	}
}

// put decodes an entry into a map, or takes its key out.
func put[T any](m map[string]*T, e kvstore.Entry) (*T, error) {
	delete(m, e.Key)
	if e.Deleted {
		return nil, nil
	}
	v, err := kvstore.NewStore[T](nil, recordVersion).Decode(e.Value)
	if err != nil {
		return nil, err
	}
	m[e.Key] = v
	return v, nil
}

// confirm asks the leader every second whether the view has everything.
func (d *Directory) confirm(ctx context.Context) {
	for {
		if err := d.catchUp(ctx); err != nil && ctx.Err() == nil {
			d.log.Debug("cannot compare the directory with the store", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(cadence.Wait(lookAfter)):
		}
	}
}

// catchUp waits until the view has everything that the store had when it was called, and updates the edition.
func (d *Directory) catchUp(ctx context.Context) error {
	asked := time.Now()
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	latest := d.bucket.Sequence
	if d.Ready() != nil {
		latest = d.sequenceAfterOutage
	}
	query := func(ctx context.Context) (uint64, error) {
		want, err := latest(ctx)
		if err == nil {
			_, err = currentEdition(ctx, d.gate)
		}
		return want, err
	}
	if err := d.gaps.Await(ctx, d.bucket, query, d.awaitView); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.edition = knownEdition(d.gate) // read under the lock, so that a slower call cannot switch back
	if asked.After(d.seen) {
		d.seen = asked
	}
	return nil
}

// awaitView waits until the view has passed a sequence.
func (d *Directory) awaitView(ctx context.Context, want uint64) error {
	for {
		d.mu.RLock()
		done, moved := d.view != nil && d.applied >= want, d.moved
		d.mu.RUnlock()
		if done {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// sequenceAfterOutage returns a sequence that no acknowledged write exceeds. With replicas only a write proves that,
// because a leader that was cut off as well may not know that it was deposed. A single server is only queried, so that
// requests can be authorized while its disk is full.
func (d *Directory) sequenceAfterOutage(ctx context.Context) (uint64, error) {
	if !d.replicated.Load() {
		kv, err := d.bucket.KV(ctx)
		if err != nil {
			return 0, err
		}
		status, err := kv.Status(ctx)
		if err != nil {
			return 0, err
		}
		if status.Config().Replicas == 1 {
			return d.bucket.Sequence(ctx)
		}
		d.replicated.Store(true)
	}
	return d.bucket.Barrier(ctx)
}

// Ready says why the directory cannot decide, or nil.
func (d *Directory) Ready() error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.readyLocked()
}

func (d *Directory) readyLocked() error {
	if d.view == nil || time.Since(d.seen) > staleAfter {
		return ErrNotReady
	}
	return nil
}

// suspended says that an account may do nothing at present. The first account is there before its record.
func (v *view) suspended(account string) bool {
	a := v.accounts[accountKey(account)]
	return a == nil && account != AdministratorAccount || a != nil && a.State != AccountActive
}

// use notes that a key or role was used.
func (d *Directory) use(account, id, service, region string) {
	now := time.Now().UTC().Truncate(time.Minute)
	k := usedKey(account, id)
	d.mu.RLock()
	same := d.uses[k].At.Equal(now)
	d.mu.RUnlock()
	if same {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.uses) < maxUses {
		d.uses[k] = usedRecord{At: now, Service: service, Region: region}
	}
}

const (
	// usesAfter is how often uses are written; AWS is hours late with them.
	usesAfter = time.Minute
	// maxUses bounds those that wait.
	maxUses = 10_000
)

// noteUses writes when keys and roles were used. One of another gateway may be a little later: the last
// writer wins.
func (d *Directory) noteUses(ctx context.Context) {
	var written map[string]usedRecord
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(usesAfter):
		}
		d.mu.Lock()
		uses := d.uses
		d.uses = map[string]usedRecord{}
		d.mu.Unlock()
		for k, u := range uses {
			if written[k] == u {
				continue
			}
			value, err := d.used.Encode(&u)
			if err == nil {
				_, err = d.bucket.Put(ctx, k, value)
			}
			if err != nil {
				d.log.Debug("cannot record access key usage", "key", k, "error", err)
			}
		}
		written = maps.Clone(uses)
	}
}
