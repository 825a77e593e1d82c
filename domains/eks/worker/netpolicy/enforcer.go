package netpolicy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
)

const (
	// The rules are built in one table while the other is in force.
	tableA, tableB = "eks-policy-a", "eks-policy-b"
	// maxTransaction is in bytes of commands. In a user namespace nft cannot enlarge its socket buffer.
	maxTransaction = 16 << 10
	// rebuildPause gathers the changes of a rollout.
	rebuildPause = 100 * time.Millisecond
	retryPause   = 2 * time.Second
	// leasePause is how often the leases are read while the kubelet has not reported the address of a pod.
	leasePause = 100 * time.Millisecond

	livePods = "spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed"
)

var errNotLoaded = errors.New("the rules have not been loaded yet")

// Enforcer keeps a node's rules. Calls of Follow and Clear must not overlap; Err may be called at any time.
type Enforcer struct {
	// nft runs one transaction.
	nft      func(script string) error
	links    func() ([]net.Interface, error)
	enforced func()

	// active is the table in force, and loaded has its commands.
	active  string
	loaded  []string
	cleared bool
	// vetted are the node's links at the last successful update, and holding says that all newer ones are closed.
	vetted  []net.Interface
	holding bool

	mu  sync.Mutex
	err error
}

// New creates an Enforcer, which calls enforced whenever Err becomes nil.
func New(enforced func()) *Enforcer {
	return &Enforcer{nft: runNFT, links: net.Interfaces, enforced: enforced, err: errNotLoaded}
}

// runNFT cannot be canceled, or it would be unknown whether the transaction took effect.
func runNFT(script string) error {
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %.300s", err, bytes.TrimSpace(out))
	}
	return nil
}

// Err returns nil while the rules in force are those of the cluster's current policies.
func (e *Enforcer) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

func (e *Enforcer) report(err error) {
	e.mu.Lock()
	recovered := e.err != nil && err == nil
	e.err = err
	e.mu.Unlock()
	if recovered {
		e.enforced()
	}
}

// Follow updates the rules until ctx ends, and leaves the last ones in force.
func (e *Enforcer) Follow(ctx context.Context, client *kube.Client, node Node) error {
	policies := kube.NewMirror[policy](client, kube.Path("networking.k8s.io/v1", "", "networkpolicies"))
	pods := kube.NewMirror[pod](client, kube.Query(kube.Path("v1", "", "pods"), "fieldSelector", livePods))
	namespaces := kube.NewMirror[namespace](client, kube.Path("v1", "", "namespaces"))
	wake, woken := reconciler.NewWake()
	var mirrors sync.WaitGroup
	defer mirrors.Wait()
	for _, run := range []func(context.Context, func()) error{policies.Run, pods.Run, namespaces.Run} {
		mirrors.Go(func() { _ = run(ctx, wake) }) // it ends only with ctx
	}
	var leased map[string]netip.Addr
	var waiting bool
	update := func() error {
		allPolicies, errPolicies := policies.All()
		allPods, errPods := pods.All()
		allNamespaces, errNamespaces := namespaces.All()
		if err := errors.Join(errPolicies, errPods, errNamespaces); err != nil {
			return err
		}
		leased, waiting = node.assignLeases(allPods)
		return e.load(newPlanner(node, allPolicies, allPods, allNamespaces).commands())
	}
	var retry <-chan time.Time
	for {
		var poll <-chan time.Time
		if waiting {
			poll = time.After(leasePause)
		}
		select {
		case <-ctx.Done():
		case <-woken:
		case <-retry:
		case <-poll:
			if maps.Equal(leased, node.Leases()) {
				continue
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		waiting = false
		err := e.guard(node.PodDevices, update)
		if err != nil {
			retry = time.After(retryPause)
		}
		e.report(err)
		time.Sleep(rebuildPause)
	}
}

// deleteTable returns commands that also succeed if the table does not exist.
func deleteTable(name string) string {
	return fmt.Sprintf("add table ip %s\ndelete table ip %[1]s\n", name)
}

// load fills the spare table in as many transactions as that takes. The last one swaps the tables, so no packet meets
// a part of the rules, and a failure leaves the old ones in force.
func (e *Enforcer) load(commands []string) error {
	if slices.Equal(commands, e.loaded) {
		return nil
	}
	next, old := tableA, tableB
	if e.active == tableA {
		next, old = tableB, tableA
	}
	e.cleared = false
	var script strings.Builder
	flush := func() error {
		defer script.Reset()
		return e.nft(strings.ReplaceAll(script.String(), tableName, next))
	}
	script.WriteString(deleteTable(next) + "add table ip " + next + "\n")
	for _, command := range commands {
		if script.Len()+len(command) > maxTransaction {
			if err := flush(); err != nil {
				return err
			}
		}
		script.WriteString(command + "\n")
	}
	script.WriteString(hookCommands + deleteTable(old))
	if err := flush(); err != nil {
		return err
	}
	e.active = next
	e.loaded = commands
	return nil
}

// Clear removes the rules.
func (e *Enforcer) Clear() error {
	if e.cleared {
		return nil
	}
	e.report(errNotLoaded)
	if err := e.nft(deleteTable(tableA) + deleteTable(tableB) + deleteTable(holdTable)); err != nil {
		return err
	}
	e.loaded = nil
	e.vetted = nil
	e.holding = false
	e.cleared = true
	return nil
}
