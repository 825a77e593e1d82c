package node

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

const (
	// askAgainAtStart and askAgainRunning are the pauses between requests for the other nodes' copies of a damaged
	// stream. Each request makes them read the whole stream.
	askAgainAtStart = 2 * time.Second
	askAgainRunning = 15 * time.Second
	// maxRepeatPause limits the pause before a rejected rebuild is repeated.
	maxRepeatPause = 10 * time.Minute
)

// corruptBlock matches the server's last words before it truncates a stream's block at a damaged record.
var corruptBlock = regexp.MustCompile(`indexCacheBuf corrupt record state in .*/streams/([^/]+)/msgs/(\d+\.blk)`)

// Store returns the store of the node's NATS server, as a member of a cluster or alone. They are separate because a
// clustered server deletes every stream that the cluster does not know.
func Store(data *DataDir, clustered bool) storecheck.Store {
	if clustered {
		return storecheck.Store{Dir: data.Path("nats", "cluster"), Clustered: true}
	}
	return storecheck.Store{Dir: data.Path("nats")}
}

// PrepareStore verifies the store, and must be called before StartNATS. Damage is an error on a single node. A member
// of a cluster moves each damaged replica aside, for the server to rebuild; it waits until ctx ends for another node
// to confirm that it has an intact one.
func PrepareStore(ctx context.Context, opts NATSOptions) error {
	store := Store(opts.Data, opts.Cluster != nil)
	if opts.Cluster == nil {
		return store.CheckComplete(ctx)
	}
	damaged, lastSeqs, err := store.VerifyWithRaftLogs(ctx)
	if err != nil {
		return err
	}
	if opts.Inspector != nil {
		opts.Inspector.lastSeqsAtStart.Store(&lastSeqs)
	}
	logged := map[string]string{}
	for {
		var waiting []storecheck.Report
		for _, r := range damaged {
			others := opts.Cluster.Copies(ctx, r.Stream)
			log := opts.Log.With("stream", r.Stream, "damage", r.Detail, "other_nodes", others.String())
			noneIntact := others.Count(storecheck.CopyDamaged, storecheck.CopyAbsent) == len(others)
			allVerified := others.Count(storecheck.CopyUnreachable, storecheck.CopyUnchecked) == 0
			switch {
			case store.Replaceable(r, others):
				log.Warn("this node's copy of a stream is damaged; rebuilding it from the other nodes")
				if r.Stream != storecheck.StreamList { // its source cannot pass on damage
					r.SourceTerm = others.SourceTerm()
				}
				err = store.MoveAside(r)
			case r.State == storecheck.Salvaged && noneIntact:
				log.Warn("no node has an intact copy of a stream; using this node's salvaged one")
				err = store.Accept(r)
			case r.State == storecheck.Salvaged && allVerified && !store.HaveMajority(r, others):
				// The intact copy could never catch up. This one stays marked, so that it is rebuilt afterwards and the
				// replicas do not differ in the dropped records.
				log.Warn("using this node's salvaged copy of a stream until the intact one has caught up")
			default:
				waiting = append(waiting, r)
				if logged[r.Stream] != others.String() {
					logged[r.Stream] = others.String()
					log.Error("a stream is damaged; waiting for a node with an intact, current copy",
						"remedy", remedy(r, others))
				}
			}
			if err != nil {
				return fmt.Errorf("replace the damaged stream %s: %w", r.Stream, err)
			}
		}
		if damaged = waiting; len(damaged) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no intact copy of the damaged stream %s: %w", damaged[0].Stream, context.Cause(ctx))
		case <-time.After(askAgainAtStart):
		}
	}
}

// remedy tells the operator of a node that waits for an intact copy what to do.
func remedy(r storecheck.Report, others storecheck.Copies) string {
	switch {
	case r.Stream == storecheck.StreamList:
		return "start all nodes; if one is lost for good, or this persists for two minutes, restore a backup or run " +
			"spinifex cluster recover, on a node with an intact list of streams unless another one ran longer"
	case others.Count(storecheck.CopyUnreachable) > 0:
		return "start or replace the unreachable nodes, and check the connections to their cluster.listen"
	case others.Count(storecheck.CopyUnchecked) > 0:
		return "upgrade the unchecked nodes, so that they can verify their copies"
	case r.InRaftLog:
		return "if this persists, restore a backup, or keep this node's records with spinifex cluster recover; " +
			"salvaging the other nodes instead gives up the records that only this one has"
	case r.State == storecheck.Salvaged:
		return "wait until the other nodes have elected an intact copy"
	}
	return "if this persists, stop this node and run spinifex bucket salvage"
}

// damageWatch is the state of lookAtDamage.
type damageWatch struct {
	asked time.Time
	// yield has the damaged streams that another node can lead.
	yield []string
	// pause grows with each rejected rebuild in a row, because the restart itself may be what causes the elections.
	pause    time.Duration
	repeatAt time.Time
}

// postpone delays the next restart by a random time, so that nodes which one election affected do not stop together.
func (w *damageWatch) postpone() {
	w.pause = retry.Backoff{Min: askAgainRunning, Max: maxRepeatPause}.Next(w.pause)
	w.repeatAt = time.Now().Add(retry.Jitter(w.pause))
}

// due reports whether it is time to ask the other nodes.
func (w *damageWatch) due() bool {
	return time.Since(w.asked) > askAgainRunning || w.asked.Before(w.repeatAt) && time.Now().After(w.repeatAt)
}

// Damage returns the damaged copies of streams on this node, including those that have been replaced.
func (n *NATSServer) Damage() []storecheck.Report {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.damage
}

// lookAtDamage updates what Damage returns, and in a cluster takes the next step of each repair.
func (n *NATSServer) lookAtDamage(ctx context.Context, w *damageWatch) {
	reports, err := n.store.Reports()
	if err != nil {
		failure := storecheck.Report{State: storecheck.Unverified, Detail: err.Error(), Path: n.store.Dir}
		reports = append(reports, failure)
	}
	for i, r := range reports {
		if r.State == storecheck.Salvaged { // it serves only until it can be rebuilt
			reports[i].State = storecheck.Damaged
		}
	}
	reports = append(reports, n.scrubber.Unverified()...)
	n.mu.Lock()
	n.damage = reports
	n.mu.Unlock()
	if n.opts.Cluster == nil || n.down || n.paused.Load() {
		return
	}
	var damaged []storecheck.Report
	for _, r := range reports {
		switch r.State {
		case storecheck.Damaged:
			damaged = append(damaged, r)
		case storecheck.Rebuilding:
			n.finishRebuild(r, w)
		}
	}
	if len(damaged) == 0 {
		w.asked, w.yield = time.Time{}, nil
		return
	}
	if w.due() && n.canRebuild(ctx, damaged, w) {
		n.opts.Log.Warn("restarting the embedded NATS server to rebuild damaged streams")
		if err := n.restart(ctx); err != nil && ctx.Err() == nil {
			n.opts.Log.Error("cannot restart the embedded NATS server", "error", err) // look tries again
		}
		return
	}
	// Reads go to the leader, so a damaged replica that has to wait does least harm as a follower.
	for _, stream := range w.yield {
		if n.srv.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, stream) {
			_ = n.srv.JetStreamStepdownStream(server.DEFAULT_GLOBAL_ACCOUNT, stream) // tried again in a second
		}
	}
}

// canRebuild reports whether the other nodes can replace all damaged streams, and keep serving during the restart.
func (n *NATSServer) canRebuild(ctx context.Context, damaged []storecheck.Report, w *damageWatch) bool {
	w.asked, w.yield = time.Now(), nil
	can := w.asked.After(w.repeatAt)
	for _, r := range damaged {
		// The stream has grown since the report, and after the restart PrepareStore compares what it has now.
		own, err := n.store.Inspect(ctx, r.Stream)
		r.LastSeq = max(r.LastSeq, own.LastSeq)
		others := n.opts.Cluster.Copies(ctx, r.Stream)
		if others.InUse().Count(storecheck.CopyIntact)+others.Count(storecheck.CopyUnchecked) > 0 {
			w.yield = append(w.yield, r.Stream)
		}
		stopped := others.Count(storecheck.CopyIntact) - others.InUse().Count(storecheck.CopyIntact)
		// Without an intact leader, the node of a damaged copy that is not in use may be waiting for this one to leave.
		if others.IntactLeader() {
			stopped += others.Count(storecheck.CopyDamaged) - others.InUse().Count(storecheck.CopyDamaged)
		}
		running := len(others) - others.Count(storecheck.CopyUnreachable) - stopped
		majority := (len(others)+1)/2 + 1
		can = can && err == nil && running >= min(majority, len(others)) && n.store.Replaceable(r, others)
		// A restart could cause an election, and so void the other node's rebuild.
		can = can && !others.InUse().AnyUnconfirmed()
	}
	return can
}

// finishRebuild ends the rebuild of a stream once this server has caught up, or the stream has been deleted.
func (n *NATSServer) finishRebuild(r storecheck.Report, w *damageWatch) {
	if len(n.recovering([]string{r.Stream})) > 0 {
		return
	}
	info, err := n.srv.Jsz(&server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Accounts: true, Streams: true})
	if err != nil || info.Disabled {
		return
	}
	rejected := false
	for _, account := range info.AccountDetails {
		i := slices.IndexFunc(account.Streams, func(s server.StreamDetail) bool { return s.Name == r.Stream })
		if i < 0 {
			continue
		}
		recreated := account.Streams[i].Created.After(r.Found)
		if account.Streams[i].State.LastSeq < r.LastSeq && !recreated {
			return
		}
		rejected = r.SourceTerm != 0 && termOf(n.srv, r.Stream) != r.SourceTerm
	}
	if rejected {
		err = n.store.RejectRebuild(r)
	}
	if err == nil {
		err = n.store.FinishRebuild(r)
	}
	switch {
	case err != nil:
		n.opts.Log.Error("cannot record that a stream was rebuilt", "stream", r.Stream, "error", err)
	case rejected:
		w.postpone()
		n.opts.Log.Warn("a stream's leader changed during its rebuild; rebuilding it again", "stream", r.Stream)
	default:
		w.pause = 0
		n.opts.Log.Info("damaged stream rebuilt", "stream", r.Stream, "damaged_files", filepath.Dir(r.Path))
	}
}

// recovering is Incomplete, but a server that is alone has recovered every stream when it starts to serve.
func (n *NATSServer) recovering(streams []string) []string {
	if n.opts.Cluster == nil {
		return nil
	}
	return n.Incomplete(streams)
}

// noteWarning records damage that the server has found before the scrubber.
func (n *NATSServer) noteWarning(text string) {
	if m := corruptBlock.FindStringSubmatch(text); m != nil && n.scrubber != nil {
		n.scrubber.Record(m[1], m[2]+" had a damaged record, and the NATS server truncated it there")
	}
}
