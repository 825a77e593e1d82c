package natskv

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	// headTimeout bounds a shared query for the head. After that its callers use requests of their own, which retry.
	headTimeout = 250 * time.Millisecond
	// headPatience is how long a query for the head waits for the previous one. It limits the delay that sharing adds
	// when the leader is far away.
	headPatience = 5 * time.Millisecond
	// recentContact is how recently a leader must have heard from a replica to know that the replica follows it.
	recentContact = time.Second
)

// version identifies a state of a stream: every write changes it.
type version struct {
	created  int64 // in Unix nanoseconds, as is lastTime
	lastTime int64
	last     uint64
}

// head is the end of a stream according to its leader.
type head struct {
	version
	messages uint64
	// undisputed is true if no other server can still consider itself the leader.
	undisputed bool
	// elected is when the leader took over, by its own clock. It is zero for a stream with one replica.
	elected time.Time
}

// currentHead returns the result of a query that was sent after the call. Concurrent callers share the query.
func (s *Store) currentHead(ctx context.Context) (*head, error) {
	return askShared(ctx, &s.headQueries, "", s.queryHead)
}

// queryHead sends one request for the stream's info. It decodes only what it needs, because most API calls wait for it.
func (s *Store) queryHead(ctx context.Context) (*head, error) {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	sent := time.Now()
	msg, err := s.conn.RequestWithContext(ctx, s.infoSubject, nil)
	if err != nil {
		return nil, err
	}
	var info struct {
		Error   *jetstream.APIError `json:"error"`
		Created time.Time           `json:"created"`
		Config  struct {
			FirstSeq uint64 `json:"first_seq"`
		} `json:"config"`
		State struct {
			Messages uint64    `json:"messages"`
			LastSeq  uint64    `json:"last_seq"`
			LastTime time.Time `json:"last_ts"`
		} `json:"state"`
		Cluster *jetstream.ClusterInfo `json:"cluster"`
		Now     time.Time              `json:"ts"`
	}
	if err := json.Unmarshal(msg.Data, &info); err != nil {
		return nil, fmt.Errorf("decode the stream's info: %w", err)
	}
	if info.Error != nil {
		return nil, info.Error
	}
	s.noteLeader(sent, info.Cluster)
	if cutOff(info.Cluster) {
		return nil, errCutOff
	}
	h := &head{
		version: version{
			created:  creationTime(info.Config.FirstSeq, info.Created).UnixNano(),
			lastTime: info.State.LastTime.UnixNano(),
			last:     info.State.LastSeq,
		},
		messages:   info.State.Messages,
		undisputed: undisputed(info.Cluster, info.Now),
	}
	if info.Cluster != nil && info.Cluster.LeaderSince != nil {
		h.elected = *info.Cluster.LeaderSince
	}
	if s.confirmRejections && h.undisputed {
		s.noteSoleLeader(sent, h.elected)
	}
	s.messages.Store(h.messages)
	return h, nil
}

// undisputed reports whether every replica has responded to the leader since its election. now is the leader's time.
func undisputed(c *jetstream.ClusterInfo, now time.Time) bool {
	if c == nil || c.RaftGroup == "" {
		return true
	}
	if c.LeaderSince == nil || now.Sub(*c.LeaderSince) < 2*recentContact {
		return false
	}
	for _, r := range c.Replicas {
		if !r.Current || r.Offline || r.Active == 0 || r.Active >= recentContact {
			return false
		}
	}
	return true
}
