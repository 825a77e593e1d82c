package ec2

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// mostNames bounds the names in the platform's zone, which is one object.
const mostNames = 10_000

// names is the source of the names of public addresses.
type names struct{ s *Service }

// Names returns the source of the names that the public addresses of VPCs with DNS hostnames have. Those of private
// addresses are for the resolvers of VPCs alone.
func (s *Service) Names() dnsapi.WatchedSource { return names{s} }

// Class implements dnsapi.Source.
func (names) Class() string { return "ec2-interfaces" }

// RRSets implements dnsapi.Source.
func (n names) RRSets(ctx context.Context) ([]dnsapi.RRSet, bool, error) {
	accounts, err := n.s.records.ReadAll(ctx)
	if err != nil {
		return nil, false, err
	}
	public := map[string]string{} // addresses by name
	complete := true
	for _, b := range accounts {
		complete = complete && b.Fault() == nil
		v := n.s.view(b)
		for i := range records.Each[ec2api.Interface](b) {
			if vpc := records.Find[ec2api.VPC](b, i.VPC); vpc == nil || !vpc.DNSHostnames {
				continue
			}
			for _, a := range i.Addresses {
				if as := v.association(i, a, true); as != nil {
					public[*as.PublicDnsName] = *as.PublicIp
				}
			}
		}
	}
	var sets []dnsapi.RRSet
	for _, name := range slices.Sorted(maps.Keys(public)) {
		if len(sets) < mostNames {
			sets = append(sets, dnsapi.RRSet{Name: name, Type: "A", Values: []string{public[name]}})
		}
	}
	if left := len(public) - len(sets); left > 0 {
		n.s.deps.Log.Warn("too many public addresses; some have no DNS name", "names",
			len(sets), "left_out", left)
	}
	return sets, complete, nil
}

// Watch implements dnsapi.WatchedSource.
func (n names) Watch(ctx context.Context, changed func()) error {
	defer n.s.watchers.add(changed)()
	<-ctx.Done()
	return nil
}

// await waits until an account's records are as ready wants them, for so long at most.
func (s *Service) await(ctx context.Context, account string, most time.Duration, ready func(*records.Snapshot) bool) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	changed := make(chan struct{}, 1)
	defer s.watchers.add(func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	})()
	for !ready(s.records.Snapshot(account)) {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// watchers are told of changes of the records.
type watchers struct {
	mu   sync.Mutex
	all  map[int]func() // protected by mu, as is next
	next int
}

// add adds one and returns what removes it.
func (w *watchers) add(tell func()) (remove func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	id := w.next
	w.next++
	if w.all == nil {
		w.all = map[int]func(){}
	}
	w.all[id] = tell
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.all, id)
	}
}

func (w *watchers) tell(string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, tell := range w.all {
		tell()
	}
}
