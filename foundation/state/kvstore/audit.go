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

// BucketReport is the result of an [Audit] for one bucket or event stream.
type BucketReport struct {
	Bucket string `json:"bucket"`
	// Events is true for an event stream, such as an audit log. Bucket is then the name of the stream.
	Events bool `json:"events,omitzero"`
	// ReplicasWanted is the number of replicas for the declared cluster size, or 0 if no size is declared.
	ReplicasWanted int `json:"replicas_wanted"`
	// ReplicasActual is the number of replicas in the stream's configuration.
	ReplicasActual int `json:"replicas_actual"`
	// ReplicasOnline is the number of replicas that respond and are up to date, including the leader. The leader
	// considers a server up to date once it has heard of a write, even if it is still copying older data. See Mark.
	ReplicasOnline int `json:"replicas_online"`
	// Leader is the server that leads the stream, empty when none does.
	Leader string `json:"leader,omitzero"`
	// Copies lists the servers that have a replica, the leader first. It is empty on a standalone server.
	Copies []Copy `json:"copies,omitzero"`
	// Damaged lists the nodes whose replica has damaged files.
	Damaged []string `json:"damaged,omitzero"`
	// Lag is the number of writes that the slowest replica is missing.
	Lag uint64 `json:"lag"`
	// Keys is the number of events, or of keys including reserved ones and deleted ones that still have a marker.
	Keys  uint64 `json:"keys"`
	Bytes uint64 `json:"bytes"`
	// Drift names each setting that differs from its required value.
	Drift []string `json:"drift,omitzero"`
	// Error explains why the bucket could not be inspected. Only Bucket and ReplicasWanted are then set.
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

// CopyState is the state of a replica.
type CopyState string

// A replica is complete, still being copied, on a server that does not respond, or has damaged files.
const (
	Whole   CopyState = "whole"
	Copying CopyState = "copying"
	Offline CopyState = "offline"
	Damaged CopyState = "damaged"
)

// Stream returns the name of the stream.
func (r *BucketReport) Stream() string {
	if r.Events {
		return r.Bucket
	}
	return natskv.StreamName(r.Bucket)
}

// Mark overrides the state of a server's replica, for callers that know more about it than the stream's leader.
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

// In returns the servers whose replica is in the given state.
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

// Audit reports on every KV bucket and on Spinifex's event streams, sorted by name. It changes nothing. If a bucket
// cannot be inspected, its report has Error set. Audit returns an error if it cannot list the streams.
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
			if info, err := auditInfo(ctx, js, r.Stream()); err != nil {
				r.Error = err.Error()
			} else {
				r.fill(info)
			}
		})
	}
	looks.Wait()
	slices.SortFunc(reports, func(a, b BucketReport) int { return strings.Compare(a.Bucket, b.Bucket) })
	return reports, nil
}

// auditInfo returns a stream's state. NATS gives the same last contact, zero, for a replica that has never responded
// and for one that responds during the request. The request is repeated to tell them apart.
func auditInfo(ctx context.Context, js jetstream.StreamManager, name string) (*jetstream.StreamInfo, error) {
	const attempts = 5
	ambiguous := func(peer *jetstream.PeerInfo) bool { return peer.Active == 0 && stateOf(peer) == Copying }
	for attempt := 1; ; attempt++ {
		stream, err := js.Stream(ctx, name)
		if err != nil {
			return nil, err
		}
		info := stream.CachedInfo()
		if attempt == attempts || info.Cluster == nil || !slices.ContainsFunc(info.Cluster.Replicas, ambiguous) {
			return info, nil
		}
	}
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
