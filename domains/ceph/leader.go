package ceph

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// The leader inspects Ceph every idleInterval, or every busyInterval while somebody waits for it.
	idleInterval = 3 * time.Second
	busyInterval = 500 * time.Millisecond
	// reportInterval is how often an unchanged report is stored again.
	reportInterval = 10 * time.Second
)

// leader is one term of the lease.
type leader struct {
	service *Service
	fence   *kvstore.Fence

	mu     sync.Mutex // held during a pass; protects the fields below
	ceph   client
	stored report
	// holdersChecked is when finishRotation last looked for clients with the old key.
	holdersChecked time.Time
}

func (s *Service) runLeader(ctx context.Context) error {
	options := controller.Options{Lease: s.lease, Log: s.host.Log, Observe: s.host.Observe, PassTimeout: passTimeout}
	return controller.Run(ctx, options, func(ctx context.Context, term *controller.Term) (controller.Pass, error) {
		fence, err := term.Fence(ctx, s.bucket)
		if err != nil {
			return nil, err
		}
		term.WatchBucket(ctx, s.bucket, clusterKey)
		l := &leader{service: s, fence: fence}
		term.Go(ctx, l.closeAtEnd)
		return l.pass, nil
	})
}

func (l *leader) closeAtEnd(ctx context.Context) {
	<-ctx.Done()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ceph.close()
	l.service.latest.Store(nil)
}

func (l *leader) pass(ctx context.Context) (time.Duration, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.service
	record, err := s.readCluster(ctx)
	if record == nil {
		return 0, err
	}
	closed, err := s.isClosed(ctx, record)
	if err != nil {
		return 0, err
	}
	if closed {
		return busyInterval, l.dropCluster(ctx)
	}
	if record.Rotation != nil && record.Rotation.Next != nil {
		err := l.installKeys(ctx, record)
		if err == nil {
			return busyInterval, nil
		}
		s.host.Log.Warn("cannot install Ceph's new keys", "error", err) // the reports must continue
	}
	seen, err := s.observeWith(ctx, &l.ceph, record)
	if err != nil {
		// Back-off would delay the news that Ceph is back.
		seen = &report{Time: time.Now().UTC(), Error: err.Error()}
		_, err := l.updateState(ctx, record, seen)
		return idleInterval, errors.Join(err, l.publish(ctx, seen))
	}
	var busy bool
	var failure error
	if record.managed() {
		busy, failure = l.reconcile(ctx, seen)
		if err := l.finishRotation(ctx, record, seen); err != nil {
			s.host.Log.Warn("cannot finish the rotation of Ceph's keys", "error", err)
		}
	}
	// The report comes first, so that whoever sees replication enabled also sees the pool.
	if err := errors.Join(failure, l.publish(ctx, seen)); err != nil {
		return 0, err
	}
	enabled, err := l.updateState(ctx, record, seen)
	if err != nil {
		return 0, err
	}
	if busy || !enabled {
		return busyInterval, nil
	}
	return idleInterval, nil
}

// reconcile carries out the plan, and adds the verdicts on drained nodes to the report.
func (l *leader) reconcile(ctx context.Context, seen *report) (busy bool, err error) {
	s := l.service
	// Read after the observation, the record has every monitor and node that the observation can have.
	entry, err := s.bucket.Get(ctx, clusterKey)
	if err != nil {
		return false, err
	}
	record, err := s.clusters.Decode(entry.Value)
	if err != nil {
		return false, err
	}
	nodes, err := s.deps.Nodes(ctx)
	if err != nil {
		return false, err
	}
	zones, err := machinesapi.ReadZones(ctx, s.host.Bucket(machinesapi.Bucket))
	if err != nil {
		return false, err
	}
	before, _ := json.Marshal(record) // a record always encodes
	commands := plan(record, seen, nodes, zones)
	if after, _ := json.Marshal(record); !bytes.Equal(before, after) {
		value, err := s.clusters.EncodeOver(entry.Value, record)
		if err == nil {
			_, err = l.fence.Update(ctx, clusterKey, value, entry.Rev)
		}
		if errors.Is(err, kvstore.ErrConflict) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	busy = len(commands) > 0
	for _, cmd := range commands {
		s.host.Log.Info("sending a command to Ceph", "command", fmt.Sprint(cmd))
		if _, err := l.ceph.run(ctx, cmd); err != nil {
			// The next pass plans it again. Failing this one would slow down the reports.
			s.host.Log.Warn("a command to Ceph failed", "error", err)
			busy = false
			break
		}
	}
	l.judgeDrained(ctx, record, seen, nodes)
	return busy, nil
}

// judgeDrained assumes that all drained nodes stop together, since each may stop at any time.
func (l *leader) judgeDrained(ctx context.Context, record *cluster, seen *report, nodes []Node) {
	var drained []string
	for _, node := range nodes {
		if node.Drained {
			drained = append(drained, node.Name)
		}
	}
	if len(drained) == 0 {
		return
	}
	blocker := stopBlocker(ctx, &l.ceph, record, seen, drained)
	if blocker != "" && len(drained) > 1 {
		blocker += fmt.Sprintf(" (the drained nodes %v do not count)", drained)
	}
	seen.StopBlockers = map[string]string{}
	for _, node := range drained {
		seen.StopBlockers[node] = blocker
	}
}

// updateState enables replication once the volumes' user has written to the pool, and says whether writes wait.
func (l *leader) updateState(ctx context.Context, record *cluster, seen *report) (enabled bool, err error) {
	s := l.service
	old, err := cephapi.ReadState(ctx, s.bucket)
	if err != nil || seen.Pool == nil && !old.Enabled {
		return old.Enabled, err
	}
	if !old.Enabled && record.managed() {
		access, err := s.clientAccess(record)
		if err != nil {
			return false, err
		}
		user := client{access: access}
		defer user.close()
		if err := user.probe(ctx); err != nil {
			return false, err
		}
	}
	state := cephapi.State{Enabled: true, Generation: record.Generation, Unavailable: true}
	if seen.Pool != nil {
		state.Full = seen.Pool.Full
		state.Unavailable = seen.Manager && !seen.Groups.AllActive()
	}
	if state == old {
		return true, nil
	}
	value, err := json.Marshal(state)
	if err == nil {
		_, err = l.fence.Put(ctx, cephapi.StateKey, value)
	}
	return err == nil, err
}

func (l *leader) publish(ctx context.Context, seen *report) error {
	l.service.latest.Store(seen)
	previous := l.stored
	previous.Time = seen.Time
	if reflect.DeepEqual(&previous, seen) && seen.Time.Sub(l.stored.Time) < reportInterval {
		return nil
	}
	value, err := l.service.reports.Encode(seen)
	if err != nil {
		return err
	}
	if _, err := l.fence.Put(ctx, reportKey, value); err != nil {
		return err
	}
	l.stored = *seen
	return nil
}
