package network

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// In each round a host writes its heartbeat and reads those of the others. It polls, because only a read that
	// succeeds shows that another host is silent, and not the store.
	roundEvery = 500 * time.Millisecond
	// roundTimeout bounds the write of a round, and then its reads.
	roundTimeout = time.Second
	// silentRounds is how many rounds may find a heartbeat unchanged. Rounds that fail do not count, so nobody becomes
	// silent while the store is unavailable, or in the eyes of a host that is cut off.
	silentRounds = 5
	// startingFor is how long after vpcd's start its guests may still be booting. By then their owners have diverted
	// the interfaces of those that do not serve.
	startingFor = 30 * time.Second
)

// fitness says how likely a port is to serve. Higher is better.
type fitness int

const (
	silent fitness = iota
	diverted
	starting
	ready
)

func (f fitness) String() string { return [...]string{"silent", "diverted", "starting", "ready"}[f] }

// hostFitness has the hosts that are not ready, by underlay address.
type hostFitness map[netip.Addr]fitness

func (h hostFitness) of(host netip.Addr) fitness {
	if f, ok := h[host]; ok {
		return f
	}
	return ready
}

// heartbeat is what one round has read of a host. It is zero if the host has never written one.
type heartbeat struct {
	rev      uint64
	written  time.Time
	starting bool
}

// peer is what is known of a host's heartbeats.
type peer struct {
	heartbeat
	// missed counts the rounds since the heartbeat last changed.
	missed int
}

// next returns what is known after another round. now is the store's time.
func (p *peer) next(h heartbeat, now time.Time) *peer {
	switch {
	case p == nil && h.rev != 0 && now.Sub(h.written) > silentRounds*roundEvery:
		return &peer{heartbeat: h, missed: silentRounds}
	case p == nil || p.rev != h.rev:
		return &peer{heartbeat: h}
	}
	return &peer{heartbeat: h, missed: min(p.missed+1, silentRounds)}
}

func (p *peer) fitness() fitness {
	switch {
	case p.missed >= silentRounds:
		return silent
	case p.starting:
		return starting
	}
	return ready
}

// liveness finds the hosts that are silent or starting. It is safe for concurrent use.
type liveness struct {
	bucket  *kvstore.Bucket
	node    string
	started time.Time

	mu    sync.Mutex
	peers map[string]*peer // by node
	hosts hostFitness      // nil before the first round; replaced, never changed
}

func (l *liveness) current() hostFitness {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hosts
}

// forget is for when the rounds pause, since what they have found will not stay true.
func (l *liveness) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peers = nil
	l.hosts = nil
}

// round writes this host's heartbeat and reads those of nodes, which include this one. It reports whether the fitness
// of any has changed.
func (l *liveness) round(ctx context.Context, nodes map[string]netip.Addr) (changed bool, err error) {
	if err := l.write(ctx); err != nil {
		return false, err
	}
	heard, err := l.read(ctx, nodes)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	peers := map[string]*peer{}
	hosts := hostFitness{}
	for node, h := range heard {
		p := l.peers[node].next(h, heard[l.node].written)
		peers[node] = p
		// A node that was replaced keeps its record, and its successor may have the same address.
		hosts[nodes[node]] = max(hosts[nodes[node]], p.fitness())
	}
	maps.DeleteFunc(hosts, func(_ netip.Addr, f fitness) bool { return f == ready })
	changed = !maps.Equal(hosts, l.hosts)
	l.peers = peers
	l.hosts = hosts
	return changed, nil
}

func (l *liveness) write(ctx context.Context) error {
	live := &networkapi.Live{Starting: time.Since(l.started) < startingFor}
	value, err := kvstore.NewStore[networkapi.Live](nil, networkapi.Version).Encode(live)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	_, err = l.bucket.Put(ctx, networkapi.Key(networkapi.KindLive, l.node), value)
	return err
}

func (l *liveness) read(ctx context.Context, nodes map[string]netip.Addr) (map[string]heartbeat, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	var mu sync.Mutex
	var reads errgroup.Group
	heard := map[string]heartbeat{}
	for node := range nodes {
		reads.Go(func() error {
			entry, err := l.bucket.Get(ctx, networkapi.Key(networkapi.KindLive, node))
			if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
				return err
			}
			live, _ := decode[networkapi.Live](entry.Value) // an unreadable heartbeat is still a sign of life
			mu.Lock()
			defer mu.Unlock()
			heard[node] = heartbeat{rev: entry.Rev, written: entry.Created, starting: live.Starting}
			return nil
		})
	}
	err := reads.Wait()
	return heard, err
}
