package kvstore

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// eventPrefix begins the names of the cloud's streams of events.
const eventPrefix = "spinifex-"

// BucketReport is what an audit says about one bucket, or stream of events.
type BucketReport struct {
	Bucket string `json:"bucket"`
	// Events is true of a stream of events, such as the audit log: it has the name Bucket itself.
	Events bool `json:"events,omitzero"`
	// ReplicasWanted is what the declared size asks for, 0 when it is undeclared.
	ReplicasWanted int `json:"replicas_wanted"`
	// ReplicasActual is what the stream is configured with.
	ReplicasActual int `json:"replicas_actual"`
	// ReplicasOnline are those that answer and are up to date, the leader included. The leader of a stream takes a
	// server for up to date that has heard of a write and may still be copying what came before: see Mark.
	ReplicasOnline int `json:"replicas_online"`
	// Leader is the server that leads the stream, empty when none does.
	Leader string `json:"leader,omitzero"`
	// Copies are the servers that have a replica, the leader first; none without a cluster.
	Copies []Copy `json:"copies,omitzero"`
	// Damaged are the nodes whose copy has damaged files.
	Damaged []string `json:"damaged,omitzero"`
	// Lag is how many writes the replica that is furthest behind misses.
	Lag uint64 `json:"lag"`
	// Keys counts the keys, with those deleted lately, whose markers are still there, and reserved ones; or the events.
	Keys  uint64 `json:"keys"`
	Bytes uint64 `json:"bytes"`
	// Drift names each setting that is not what it has to be.
	Drift []string `json:"drift,omitzero"`
	// Error says why the bucket could not be looked at; then only Bucket and ReplicasWanted are set.
	Error string `json:"error,omitzero"`
}

// While a bucket is written all the time, there are always some writes that a replica does not have yet: up to so many, of
// a server that the leader has heard of so recently, make it no less whole.
const (
	underWay = 100
	heard    = 5 * time.Second
)

// Copy is a server's replica of a bucket.
type Copy struct {
	Server string    `json:"server"`
	State  CopyState `json:"state"`
}

// CopyState is how a replica is.
type CopyState string

// A replica is whole, or its server does not have all of it yet, or does not answer, or has damaged files.
const (
	Whole   CopyState = "whole"
	Copying CopyState = "copying"
	Offline CopyState = "offline"
	Damaged CopyState = "damaged"
)

// Stream is the name of the stream.
func (r *BucketReport) Stream() string {
	if r.Events {
		return r.Bucket
	}
	return natskv.StreamName(r.Bucket)
}

// Mark corrects the state of a server's replica, of which the leader knows less than others.
func (r *BucketReport) Mark(server string, state CopyState) {
	for i := range r.Copies {
		if r.Copies[i].Server == server {
			r.Copies[i].State = state
		}
	}
	r.count()
}

// MarkDamaged records that a server has found damage in its copy, which may be the only one.
func (r *BucketReport) MarkDamaged(server string) {
	r.Damaged = append(r.Damaged, server)
	r.Mark(server, Damaged)
}

// In are the servers whose replica is in a state.
func (r *BucketReport) In(state CopyState) []string {
	var servers []string
	for _, c := range r.Copies {
		if c.State == state {
			servers = append(servers, c.Server)
		}
	}
	return servers
}

// stateOf is how a replica is as far as the stream's leader knows.
func stateOf(peer *jetstream.PeerInfo) CopyState {
	switch {
	case peer.Offline:
		return Offline
	case peer.Current, peer.Lag <= underWay && peer.Active > 0 && peer.Active < heard: // 0 is never
		return Whole
	}
	return Copying
}

func (r *BucketReport) count() { r.ReplicasOnline = len(r.In(Whole)) }

// Audit reports on every KV bucket and the cloud's streams of events, in the order of their names. It changes nothing. One
// that cannot be looked at has its Error; a list that cannot be had is the error returned.
func Audit(ctx context.Context, js jetstream.JetStream, size clustersize.Size) ([]BucketReport, error) {
	names, err := StreamNames(ctx, js)
	if err != nil {
		return nil, err
	}
	reports := make([]BucketReport, 0, len(names))
	for _, name := range names {
		r := BucketReport{Bucket: name, ReplicasWanted: size.Replicas()}
		if bucket, ok := natskv.BucketName(name); ok {
			r.Bucket = bucket
		} else if r.Events = strings.HasPrefix(name, eventPrefix); !r.Events {
			continue // not the cloud's
		}
		reports = append(reports, r)
	}
	var looks sync.WaitGroup // at once: a stream without a leader does not answer, and others may
	for i := range reports {
		looks.Go(func() {
			r := &reports[i]
			if stream, err := js.Stream(ctx, r.Stream()); err != nil {
				r.Error = err.Error()
			} else {
				r.fill(stream.CachedInfo())
			}
		})
	}
	looks.Wait()
	slices.SortFunc(reports, func(a, b BucketReport) int { return strings.Compare(a.Bucket, b.Bucket) })
	return reports, nil
}

func (r *BucketReport) fill(info *jetstream.StreamInfo) {
	r.ReplicasActual = info.Config.Replicas
	r.Keys, r.Bytes = info.State.NumSubjects, info.State.Bytes
	if r.Events {
		r.Keys = info.State.Msgs
	} else {
		for _, d := range natskv.Differences(info.Config, r.Bucket) {
			r.Drift = append(r.Drift, d.String())
		}
	}
	if info.Cluster == nil {
		r.ReplicasOnline = 1
		return
	}
	r.Leader = info.Cluster.Leader
	if r.Leader != "" {
		r.Copies = append(r.Copies, Copy{Server: r.Leader, State: Whole})
	}
	for _, peer := range info.Cluster.Replicas {
		r.Lag = max(r.Lag, peer.Lag)
		r.Copies = append(r.Copies, Copy{Server: peer.Name, State: stateOf(peer)})
	}
	r.count()
}

// bucketNames lists the KV buckets, sorted.
func bucketNames(ctx context.Context, js jetstream.JetStream) ([]string, error) {
	streams, err := StreamNames(ctx, js)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, stream := range streams {
		if bucket, ok := natskv.BucketName(stream); ok {
			names = append(names, bucket)
		}
	}
	slices.Sort(names)
	return names, nil
}
