package invoke

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
)

const (
	// reportPrefix and a node's name are the subject of its reports. An agent may publish only under its own name.
	reportPrefix = "spinifex.lambda.report."
	// reportInterval is how often a node reports.
	reportInterval = time.Second
	// suspectAfter is the silence after which a node is tried last.
	suspectAfter = 3 * time.Second
	// deadAfter is the silence after which a node gets no invocations, and its running ones count as lost.
	deadAfter = 8 * time.Second
)

var errNodeSilent = errors.New("the node has stopped reporting")

// report is what a node that runs functions tells all daemons. It is not stored.
type report struct {
	// Draining nodes take no new invocations.
	Draining    bool              `json:"draining,omitzero"`
	Functions   []functionLoad    `json:"functions,omitzero"`
	Provisioned []provisionedLoad `json:"provisioned,omitzero"`
}

type functionLoad struct {
	functionKey
	load
}

type provisionedLoad struct {
	Ref lambdaapi.VersionRef `json:"ref"`
	lambdaapi.Provisioned
}

// member is a node as of its last report. It is never modified.
type member struct {
	name        string
	heard       time.Time
	draining    bool
	functions   map[functionKey]load
	accounts    map[string]load
	provisioned map[lambdaapi.VersionRef]lambdaapi.Provisioned
	// dead is closed when the node has been silent for deadAfter.
	dead chan struct{}
}

func (m *member) usage(key functionKey) usage {
	return usage{Function: m.functions[key], Account: m.accounts[key.Account]}
}

// directory is a daemon's view of the nodes that run functions.
type directory struct {
	conn *messaging.Conn
	// settled is closed once a node has reported, or every node has had the time to.
	settled chan struct{}
	settle  func()

	mu sync.RWMutex
	// nodes is sorted by name, and is replaced with each change.
	nodes []*member
}

func newDirectory(conn *messaging.Conn) *directory {
	d := &directory{conn: conn, settled: make(chan struct{})}
	d.settle = sync.OnceFunc(func() { close(d.settled) })
	return d
}

// Run follows the reports until ctx ends.
func (d *directory) Run(ctx context.Context) error {
	subscription, err := d.conn.Raw().Subscribe(reportPrefix+"*", func(message *nats.Msg) {
		var r report
		if json.Unmarshal(message.Data, &r) == nil {
			d.record(strings.TrimPrefix(message.Subject, reportPrefix), r, time.Now())
		}
	})
	if err != nil {
		return fmt.Errorf("subscribe to the nodes' reports: %w", err)
	}
	defer func() { _ = subscription.Unsubscribe() }() // fails only if the connection is closed
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	started := time.Now()
	for last := started; ; last = time.Now() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
		if time.Since(last) > suspectAfter {
			started = time.Now() // this process was paused, so the silence may be its own
		}
		if time.Since(started) > suspectAfter {
			d.settle()
			d.prune(time.Now())
		}
	}
}

func (d *directory) record(node string, r report, now time.Time) {
	m := &member{
		name:        node,
		heard:       now,
		draining:    r.Draining,
		functions:   map[functionKey]load{},
		accounts:    map[string]load{},
		provisioned: map[lambdaapi.VersionRef]lambdaapi.Provisioned{},
	}
	for _, f := range r.Functions {
		m.functions[f.functionKey] = f.load
		m.accounts[f.Account] = m.accounts[f.Account].plus(f.load)
	}
	for _, p := range r.Provisioned {
		m.provisioned[p.Ref] = p.Provisioned
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	nodes := slices.Clone(d.nodes)
	byName := func(m *member, name string) int { return cmp.Compare(m.name, name) }
	i, known := slices.BinarySearchFunc(nodes, node, byName)
	if known {
		m.dead = nodes[i].dead
		nodes[i] = m
	} else {
		m.dead = make(chan struct{})
		nodes = slices.Insert(nodes, i, m)
	}
	d.nodes = nodes
	if !r.Draining {
		d.settle()
	}
}

func (d *directory) prune(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var nodes []*member
	for _, m := range d.nodes {
		if now.Sub(m.heard) > deadAfter {
			close(m.dead)
			continue
		}
		nodes = append(nodes, m)
	}
	d.nodes = nodes
}

// members returns the live nodes by name. The caller must not modify the slice.
func (d *directory) members() []*member {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.nodes
}

// affinity ranks the nodes for a function alike on all daemons, so that its calls find warm sandboxes.
func affinity(key functionKey, node string) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(node + "/" + key.Account + "/" + key.Function)) // never fails
	return hash.Sum64()
}
