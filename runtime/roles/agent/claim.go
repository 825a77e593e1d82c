package agent

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// holderSuffix follows the node's name in the holder of a claim.
const holderSuffix = "/agent"

// takeClaim gets the right to run the machine, which for a relocatable one ends at the deadline returned.
//
// A relocatable machine takes its claim anew for every boot, after reading the deadline. The new generation makes a
// takeover fail that another node decided on earlier, and one decided later has waited for this deadline.
func (w *worker) takeClaim(ctx context.Context, r *machinesapi.Record) (deadline time.Time, err error) {
	if r.Spec.Placement.Relocate {
		d := w.agent.deadline.Load()
		if d == nil || time.Until(*d) < w.agent.opts.Heartbeat {
			return deadline, errors.New("the node's heartbeat is not confirmed")
		}
		deadline = *d
	} else if w.claim != (kvsync.Token{}) && w.claimRun == r.Run { // an earlier run's may have been taken over
		return deadline, nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	claim := w.agent.claims.Get(w.name)
	current, held, err := claim.Holder(ctx)
	if err != nil {
		return deadline, err
	}
	var token kvsync.Token
	if held {
		if err = w.mayTakeOver(ctx, r, current); err == nil {
			token, err = claim.TakeOver(ctx, current)
		}
	} else if err = w.releasedElsewhere(r); err == nil {
		if err = w.unlock(ctx, w.claim); err == nil { // the Claim may not know that it was lost
			token, err = claim.TryLock(ctx)
		}
	}
	if err == nil {
		w.claim = token
		w.claimRun = r.Run
	}
	return deadline, err
}

// mayTakeOver checks that the holder of the claim does not run the machine, or that the machine was recovered from it.
// Of this node the driver has just said so.
func (w *worker) mayTakeOver(ctx context.Context, r *machinesapi.Record, current kvsync.Token) error {
	holder := strings.TrimSuffix(current.Holder, holderSuffix)
	if holder == w.agent.opts.Node {
		return nil
	}
	cloud, err := w.agent.readCloud(ctx)
	if err != nil {
		return err
	}
	outage := records.Find[machinesapi.Outage](cloud, holder)
	if !r.MayTakeOver(outage) || w.agent.assigned(cloud, w.name) == nil {
		return fmt.Errorf("node %s may still run the machine", holder)
	}
	return nil
}

// releasedElsewhere asks the other nodes' reports, because a claim is also free after "spinifex locks rebuild".
func (w *worker) releasedElsewhere(r *machinesapi.Record) error {
	cloud := w.agent.opts.Records.Snapshot(machinesapi.Cloud)
	for _, scope := range w.agent.opts.Records.Snapshots() {
		node, _ := machinesapi.ScopeNode(scope.Account)
		report := records.Find[machinesapi.Report](scope, w.name)
		if node == w.agent.opts.Node || report == nil || report.UID != r.UID || !report.Claimed {
			continue
		}
		forgotten := scope.Len(machinesapi.KindHeartbeat) == 0
		outage := records.Find[machinesapi.Outage](cloud, node)
		fenced := outage != nil && outage.Fenced
		if !forgotten && !fenced && !r.MayTakeOver(outage) {
			return fmt.Errorf("node %s may still run the machine", node)
		}
	}
	return nil
}

// readCloud returns the control plane's records with everything that was acknowledged before the call. A plain read
// could be answered by a deposed leader of the stream; a write cannot.
func (a *Agent) readCloud(ctx context.Context) (*records.Snapshot, error) {
	rev, err := a.opts.Bucket.Barrier(ctx)
	if err != nil {
		return nil, err
	}
	return a.cloudAt(ctx, rev)
}

func (a *Agent) cloudAt(ctx context.Context, rev uint64) (*records.Snapshot, error) {
	if err := a.opts.Records.Reached(ctx, rev); err != nil {
		return nil, err
	}
	cloud := a.opts.Records.Snapshot(machinesapi.Cloud)
	return cloud, cloud.Fault()
}

// releaseClaim frees the claim if this node has it, by this process or an earlier one.
func (w *worker) releaseClaim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := w.unlock(ctx, w.claim); err != nil {
		return err
	}
	w.claim = kvsync.Token{}
	current, held, err := w.agent.claims.Get(w.name).Holder(ctx)
	if err != nil || !held || current.Holder != w.agent.opts.Node+holderSuffix {
		return err
	}
	return w.unlock(ctx, current)
}

func (w *worker) unlock(ctx context.Context, token kvsync.Token) error {
	if token == (kvsync.Token{}) {
		return nil
	}
	if err := w.agent.claims.Get(w.name).Unlock(ctx, token); !errors.Is(err, kvsync.ErrLost) {
		return err
	}
	return nil
}
