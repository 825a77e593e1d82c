package storecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Condition is what a node says about its copy of a stream.
type Condition string

const (
	// CopyIntact has just been verified.
	CopyIntact Condition = "intact"
	// CopyDamaged is damaged, or is being rebuilt.
	CopyDamaged Condition = "damaged"
	// CopyAbsent is the answer of a node that does not have the stream.
	CopyAbsent Condition = "absent"
	// CopyEmpty is the answer of a node whose StreamList has no entries.
	CopyEmpty Condition = "empty"
	// CopyForming is an intact StreamList that still has the entries with which the cluster copied its first streams.
	CopyForming Condition = "forming"
	// CopyUnchecked stands for a node of an earlier release, which cannot verify its copy and never discards it.
	CopyUnchecked Condition = "unchecked"
	// CopyUnreachable stands for a node that did not answer.
	CopyUnreachable Condition = "unreachable"
)

// Role is the part that a copy has in its stream. It is empty while its server is stopped, or it is being rebuilt from
// a source that is certain to be intact.
type Role string

// The roles of a copy that is in use.
const (
	Leader   Role = "leader"
	Follower Role = "follower"
	// Candidate knows no leader.
	Candidate Role = "candidate"
)

// Copy is one node's copy of a stream.
type Copy struct {
	Node      string    `json:"node,omitzero"`
	Condition Condition `json:"condition"`
	LastSeq   uint64    `json:"last_seq,omitzero"`
	Role      Role      `json:"role,omitzero"`
	// Term is the Raft term of a leader or follower. For StreamList it is that of the entry LastSeq.
	Term uint64 `json:"term,omitzero"`
	// Unconfirmed is true for a copy that is being rebuilt with a Report.SourceTerm.
	Unconfirmed bool `json:"unconfirmed,omitzero"`
	// Damage describes a damaged copy that has not been moved aside.
	Damage string `json:"-"`
}

// Inspect verifies this node's copy of a stream for another node. The server may be running.
func (s Store) Inspect(ctx context.Context, stream string) (Copy, error) {
	streams, err := s.streams()
	if err != nil {
		return Copy{}, err
	}
	aside, err := s.asideReports()
	if err != nil {
		return Copy{}, err
	}
	aside = slices.DeleteFunc(aside, func(r Report) bool { return r.Stream != stream || r.State != Rebuilding })
	if len(aside) > 0 {
		unconfirmed := slices.ContainsFunc(aside, func(r Report) bool { return r.SourceTerm != 0 })
		return Copy{Condition: CopyDamaged, Unconfirmed: unconfirmed}, nil
	}
	if stream == StreamList {
		return s.inspectStreamList()
	}
	if !slices.Contains(streams, stream) {
		return Copy{Condition: CopyAbsent}, nil
	}
	groups, err := s.groupsByStream()
	if err != nil {
		return Copy{}, err
	}
	found, err := s.scanStream(ctx, stream, groups[stream])
	if err != nil {
		return Copy{}, err
	}
	if r := s.reportOf(stream, found); r != nil {
		return Copy{Condition: CopyDamaged, LastSeq: r.LastSeq, Damage: cmp.Or(r.Detail, string(r.State))}, nil
	}
	return Copy{Condition: CopyIntact, LastSeq: found.lastSeq}, nil
}

// Copies are the copies of one stream on all other nodes of the cluster.
type Copies []Copy

// Count returns how many are in one of the conditions.
func (c Copies) Count(conditions ...Condition) int {
	n := 0
	for _, other := range c {
		if slices.Contains(conditions, other.Condition) {
			n++
		}
	}
	return n
}

// String lists them for an operator.
func (c Copies) String() string {
	var parts []string
	for _, other := range c {
		parts = append(parts, strings.TrimSpace(fmt.Sprintf("%s: %s %s", other.Node, other.Condition, other.Role)))
	}
	return strings.Join(parts, ", ")
}

// InUse returns the copies that take part in the stream.
func (c Copies) InUse() Copies {
	return slices.DeleteFunc(slices.Clone(c), func(other Copy) bool { return other.Role == "" })
}

// damagedMayLead reports whether a damaged copy leads the stream or may win its election. A rebuild reads from the
// leader, which sends a damaged record as a deleted one, so the new copy would lack it and still count as intact.
func (c Copies) damagedMayLead() bool {
	var latestIntact uint64
	for _, other := range c {
		if other.Role == Leader {
			return other.Condition != CopyIntact
		}
		if other.Condition == CopyIntact {
			latestIntact = max(latestIntact, other.LastSeq)
		}
	}
	led := slices.ContainsFunc(c, func(other Copy) bool { return other.Role == Follower })
	unchecked := c.Count(CopyUnchecked) > 0
	switch {
	case led && unchecked: // an earlier release may lead, and waiting would not verify it
		return false
	case led && c.Count(CopyUnreachable) > 0: // that may be the leader
		return true
	}
	return slices.ContainsFunc(c, func(other Copy) bool {
		// A stopped copy that has more than the intact ones will lead once it is salvaged.
		needed := !unchecked && other.LastSeq > latestIntact
		return other.Condition == CopyDamaged && (other.Role != "" || needed)
	})
}

// noLeader is the SourceTerm of a rebuild that began without a leader. It matches no term, so the rebuild is repeated.
const noLeader uint64 = math.MaxUint64

// IntactLeader reports whether a verified copy leads the stream.
func (c Copies) IntactLeader() bool {
	return slices.ContainsFunc(c, func(other Copy) bool {
		return other.Role == Leader && other.Condition == CopyIntact
	})
}

// AnyUnconfirmed reports whether one of the copies is Unconfirmed.
func (c Copies) AnyUnconfirmed() bool {
	return slices.ContainsFunc(c, func(other Copy) bool { return other.Unconfirmed })
}

// SourceTerm returns the Report.SourceTerm of a rebuild that begins now.
func (c Copies) SourceTerm() uint64 {
	if c.InUse().Count(CopyDamaged)+c.Count(CopyUnreachable) == 0 && !c.AnyUnconfirmed() {
		return 0
	}
	// The nodes respond at different moments, and only the earliest term includes every election since.
	earliest := noLeader
	for _, other := range c {
		if other.Term != 0 {
			earliest = min(earliest, other.Term)
		}
	}
	if earliest == noLeader && c.Count(CopyUnchecked) > 0 {
		return 0 // an earlier release reports no term, so the rebuild would be repeated forever
	}
	return earliest
}

// HaveMajority reports whether the other nodes can elect a leader without the damaged copy.
func (s Store) HaveMajority(r Report, others Copies) bool {
	return len(others.InUse()) > readConfig(r.Path).Replicas/2
}

// Replaceable reports whether the other nodes have everything that the damaged copy had.
//
// A server that comes back without a stream's Raft log does not count towards a majority until it has caught up, so an
// empty copy cannot win over an intact one. It could if every node discarded its copy, which this prevents.
func (s Store) Replaceable(r Report, others Copies) bool {
	upToDate := func(c Copy) bool { return c.Condition == CopyIntact && c.LastSeq >= r.LastSeq }
	replicas := readConfig(r.Path).Replicas
	switch {
	case r.Stream == StreamList:
		return streamListReplaceable(r, others)
	case others.damagedMayLead():
		return false
	case slices.ContainsFunc(others, upToDate):
		return true
	case replicas < 2 || len(others) == 0:
		return false
	}
	deleted := others.Count(CopyAbsent) == len(others)
	return deleted || others.Count(CopyIntact, CopyUnchecked) > replicas/2
}

// MoveAside takes a damaged replica and its Raft log out of the store, so that the server fetches the stream from the
// other nodes. The server must not be running. After a crash it can be called again.
func (s Store) MoveAside(r Report) error {
	if r.Stream == StreamList {
		return s.moveStreamListAside(r)
	}
	if err := writeReport(r); err != nil {
		return err
	}
	groups, err := s.groupsByStream()
	if err != nil {
		return err
	}
	for _, group := range groups[r.Stream] {
		if err := s.moveRaftLog(group, r.Path); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(s.asideDir(), 0o700); err != nil {
		return err
	}
	if err := os.Rename(r.Path, s.newAsidePath(r.Stream)); err != nil {
		return err
	}
	return errors.Join(syncPath(s.Dir), syncPath(s.asideDir()), syncPath(s.streamsDir()))
}

func (s Store) newAsidePath(stream string) string {
	return filepath.Join(s.asideDir(), fmt.Sprintf("%s-%s", stream, time.Now().UTC().Format("20060102-150405.000")))
}

// RejectRebuild marks the new copy of a stream as damaged, so that it is rebuilt again. Call it before FinishRebuild.
func (s Store) RejectRebuild(r Report) error {
	return writeReport(Report{
		Stream: r.Stream, State: Damaged, Found: r.Found, LastSeq: r.LastSeq, Path: s.streamDir(r.Stream),
		Detail: "it may have been rebuilt from another damaged copy, because the stream's leader changed meanwhile",
	})
}

// FinishRebuild records that a copy which was moved aside has been replaced. It deletes the stream's earlier ones, so
// that a failing disk does not fill up with them.
func (s Store) FinishRebuild(r Report) error {
	aside, err := s.asideReports()
	if err != nil {
		return err
	}
	for _, earlier := range aside {
		if earlier.Stream != r.Stream || earlier.State != Repaired {
			continue
		}
		if earlier.Found.Equal(r.Found) { // r is a rejected rebuild, and the original may have records that it lacks
			return os.RemoveAll(r.Path)
		}
		if err := os.RemoveAll(earlier.Path); err != nil {
			return err
		}
	}
	r.State = Repaired
	return writeReport(r)
}
