package drain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	reportTimeout = 10 * time.Second
	pollInterval  = time.Second
)

// report is what the services have on a node.
type report struct {
	Remaining []domainapi.Remaining `json:"remaining"`
	// Error says why the report is incomplete.
	Error string `json:"error,omitzero"`
}

func reportMethod() rpc.Method[string, report] {
	return rpc.Method[string, report]{
		Subject:  "spinifex.drain.remaining",
		Route:    rpc.AllDaemons, // one that hangs must not delay the report
		Request:  rpc.JSON[string]{},
		Response: rpc.ValueOnly[report]{Codec: rpc.JSON[report]{}},
		Timeout:  reportTimeout,
	}
}

// Serve returns the daemon's loop that responds to Ask.
func Serve(at rpc.Endpoint, services domainapi.Domains) domainapi.Loop {
	handle := func(ctx context.Context, _ string, node string) (report, error) {
		var r report
		var failures error
		for _, service := range services {
			if service.Drain != nil {
				found, err := service.Drain(ctx, node)
				r.Remaining = append(r.Remaining, found...)
				failures = errors.Join(failures, err)
			}
		}
		if failures != nil {
			r.Error = failures.Error()
		}
		return r, nil
	}
	return domainapi.Serve("drain.remaining", at, reportMethod(), handle)
}

// Ask returns a reporter for all services, which calls a daemon.
func Ask(conn *messaging.Conn) domainapi.DrainReporter {
	return func(ctx context.Context, node string) ([]domainapi.Remaining, error) {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout+time.Second)
		defer cancel()
		r, err := reportMethod().Call(ctx, rpc.Endpoint{Conn: conn}, node)
		if err == nil && r.Error != "" {
			err = errors.New(r.Error)
		}
		return r.Remaining, err
	}
}

// Fleet is the part of machinesapi.Machines that a Waiter reads.
type Fleet interface {
	Nodes(ctx context.Context) ([]machinesapi.Node, error)
	List(ctx context.Context, owner string) ([]*machinesapi.Machine, error)
	Fits(ctx context.Context, spec machinesapi.Spec, limit int) (int, error)
}

// Waiter waits until the services have moved what they can off a drained node.
type Waiter struct {
	Record   Record
	Fleet    Fleet
	Services domainapi.DrainReporter
	// Upgrading is set while some nodes run an earlier release, whose loops may never move anything.
	Upgrading bool
	// Progress is called once for each thing that is waited for, and again when its detail changes.
	Progress func(domainapi.Remaining)
}

// errNotAnnounced means that the services cannot know about the drain yet.
var errNotAnnounced = errors.New("the node's agent has not announced the drain")

// Wait returns what is left once nothing is moving. If ctx ends first, it returns the last list with an error.
func (w Waiter) Wait(ctx context.Context) ([]domainapi.Remaining, error) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	announced := map[domainapi.Remaining]bool{}
	var last []domainapi.Remaining
	var lastErr error
	for {
		remaining, err := w.list(ctx)
		if err == nil || ctx.Err() == nil {
			lastErr = err
		}
		if err == nil {
			last = remaining
			if !slices.ContainsFunc(remaining, isMoving) {
				return remaining, nil
			}
		}
		for _, r := range remaining {
			if isMoving(r) && !announced[r] {
				announced[r] = true
				w.Progress(r)
			}
		}
		select {
		case <-ctx.Done():
			return last, errors.Join(context.Cause(ctx), lastErr)
		case <-ticker.C:
		}
	}
}

func isMoving(r domainapi.Remaining) bool { return r.State == domainapi.DrainMoving }

func (w Waiter) list(ctx context.Context) ([]domainapi.Remaining, error) {
	nodes, err := w.Fleet.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var node machinesapi.Node
	if i := slices.IndexFunc(nodes, func(n machinesapi.Node) bool { return n.Name == w.Record.Node }); i >= 0 {
		node = nodes[i]
		if !node.Unreachable && (!node.Draining || node.Evacuating != w.Record.RestartInstances) {
			return nil, errNotAnnounced
		}
	}
	remaining, err := w.Services(ctx, w.Record.Node)
	onlyOldDaemons := w.Upgrading && errors.Is(err, messaging.ErrNoResponders)
	if err != nil && !onlyOldDaemons {
		return nil, err
	}
	others, err := w.unreported(ctx, remaining)
	if err != nil {
		return nil, err
	}
	remaining = append(others, remaining...)
	for i := range remaining {
		r := &remaining[i]
		switch {
		case !isMoving(*r):
		case node.Unreachable:
			r.State, r.Detail = domainapi.DrainStays, "the node is unreachable"
		case w.Upgrading:
			r.State, r.Detail = domainapi.DrainStays, "not waited for until all nodes are upgraded"
		}
	}
	slices.SortFunc(remaining, func(a, b domainapi.Remaining) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Machine, b.Machine))
	})
	return remaining, nil
}

// unreported returns the node's running machines that are not in the services' report. The result is not nil.
func (w Waiter) unreported(ctx context.Context, report []domainapi.Remaining) ([]domainapi.Remaining, error) {
	machines, err := w.Fleet.List(ctx, "")
	if err != nil {
		return nil, err
	}
	reported := map[string]bool{}
	for _, r := range report {
		reported[r.Machine] = true
	}
	others := []domainapi.Remaining{}
	for _, m := range machines {
		if m.Node != w.Record.Node && m.From != w.Record.Node || m.State.AtRest() || reported[m.Spec.Name] {
			continue
		}
		r := domainapi.Remaining{Kind: "machine", ID: m.Spec.Name, Account: m.Account, Machine: m.Spec.Name}
		r.State, r.Detail = domainapi.DrainStays, "it belongs to "+m.Spec.Owner
		switch {
		case m.State == machinesapi.Stopping || m.State == machinesapi.ShuttingDown:
			r.State, r.Detail = domainapi.DrainMoving, "it is shutting down"
		case m.Blocked != "":
			r.Detail = m.Blocked
		case m.Moving || m.From == w.Record.Node:
			r.State, r.Detail = domainapi.DrainMoving, "it is moving to another node"
		case m.Spec.Placement.Relocate:
			r.State, r.Detail = domainapi.DrainMoving, "it is being relocated"
			if _, err := w.Fleet.Fits(ctx, m.Spec, 1); errors.Is(err, machinesapi.ErrNoCapacity) {
				r.State, r.Detail = domainapi.DrainStays, err.Error()
			}
		}
		others = append(others, r)
	}
	return others, nil
}
