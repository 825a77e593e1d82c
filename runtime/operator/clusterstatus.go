package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

const (
	// ClusterSubject is where every process tells who it is and what time it has, and which of the streams in the
	// question it has not copied yet.
	ClusterSubject = "spinifex.cluster.status"
	// statusTime bounds the look at the streams: where there is no majority there is no answer.
	statusTime = 5 * time.Second
	// leaderless is how much longer than the processes the streams may take once it is known that a node is down.
	leaderless = 250 * time.Millisecond
	// maxClockOffset is how far the clocks of nodes may be apart before the doctor says so. Signed calls between
	// nodes bear some seconds, clients' signatures minutes; leases none of it.
	maxClockOffset = time.Second
	// certificateSoon is how long before the end of a node's certificate its renewal should have happened.
	certificateSoon = 20 * 24 * time.Hour
)

// ProcessInfo is what a process says about itself.
type ProcessInfo struct {
	Process string    `json:"process"` // "<node>/<role>"
	Node    string    `json:"node"`
	Roles   []string  `json:"roles"`
	Version string    `json:"version"`
	Started time.Time `json:"started"`
	Clock   time.Time `json:"clock"`
	Drained bool      `json:"drained"`
	// CertificateExpires is the end of the node's certificate, of a process with the NATS server of a cluster.
	CertificateExpires time.Time `json:"certificate_expires,omitzero"`
	// Copying are those of the streams asked for of which the node does not have all yet.
	Copying []string `json:"copying,omitempty"`
	// Stuck says why the node's NATS server takes no writes.
	Stuck string `json:"stuck,omitempty"`
	// Disk is the one of the node's NATS server.
	Disk *node.Disk `json:"disk,omitempty"`
	// Formats are the storage formats that the process supports.
	Formats []formats.Feature `json:"formats,omitempty"`
	// Damage lists the node's copies of streams that are or were damaged.
	Damage []storecheck.Report `json:"damage,omitempty"`
	// ChecksHealth is true of a daemon that runs the services' health checks. Those of earlier releases do not.
	ChecksHealth bool `json:"checks_health,omitempty"`
}

// from reports whether the process that the NATS server vouches for says nothing of others, nor what only the daemon of a
// node can know; "" may say all.
func (p *ProcessInfo) from(process string) bool {
	node, role, _ := strings.Cut(process, "/")
	own := p.Process == process && p.Node == node && slices.Equal(p.Roles, []string{role})
	daemonOnly := len(p.Copying) > 0 || p.Stuck != "" || p.Disk != nil || !p.CertificateExpires.IsZero() ||
		p.ChecksHealth || len(p.Damage) > 0
	return process == "" || own && !daemonOnly
}

// NodeStatus is a node as the others see it.
type NodeStatus struct {
	Node string `json:"node"`
	// Address is where its NATS server is for the other ones; empty without a cluster.
	Address string   `json:"address,omitempty"`
	Up      bool     `json:"up"`
	Drained bool     `json:"drained"`
	Roles   []string `json:"roles"`
	Version string   `json:"version"`
	// Leads is how many streams it leads.
	Leads int `json:"leads"`
	// ClockOffsetMS is how far its clock is ahead of the median of all.
	ClockOffsetMS      int64     `json:"clock_offset_ms"`
	CertificateExpires time.Time `json:"certificate_expires,omitzero"`
	// Stuck says why its NATS server takes no writes: as a rule, its disk is full.
	Stuck string `json:"stuck,omitempty"`
	// Disk is the one of its NATS server.
	Disk *node.Disk `json:"disk,omitempty"`
	// Damage lists its copies of streams that are or were damaged.
	Damage []storecheck.Report `json:"damage,omitempty"`

	copying []string // streams
}

// Health is what a cloud can do.
type Health string

// A cloud is well, or does all its work while something is missing, or stores nothing.
const (
	Well     Health = "well"
	Degraded Health = "degraded"
	Stopped  Health = "stopped"
)

// ClusterStatus is how a cloud is.
type ClusterStatus struct {
	// Cluster is its id and Stage how far it has formed; empty without a cluster.
	Cluster string `json:"cluster,omitempty"`
	Stage   string `json:"stage,omitempty"`
	// Declared is the number of nodes that it shall have, 0 when nobody has said.
	Declared int          `json:"declared"`
	Nodes    []NodeStatus `json:"nodes"`
	// Buckets are the streams' leaders, replicas and lag.
	Buckets []kvstore.BucketReport `json:"buckets"`
	// Fault says why the buckets could not be looked at: as a rule, a majority of the nodes is missing.
	Fault string `json:"fault,omitempty"`
	// Health is what the cloud can do, and Summary says it in a sentence, with what mends it.
	Health  Health `json:"health"`
	Summary string `json:"summary"`
	// Down are the nodes that do not answer.
	Down []string `json:"down,omitempty"`

	healthCheckers []ProcessInfo
}

// LookAtCluster looks at the streams and then asks all processes for half a second. Nodes that do not answer are
// listed as far as this node remembers them.
func LookAtCluster(ctx context.Context, cfg *config.Config, conn *messaging.Conn) (*ClusterStatus, error) {
	size, err := DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	s := &ClusterStatus{Declared: size.Nodes(), Nodes: []NodeStatus{}, Buckets: []kvstore.BucketReport{}}
	var state *cluster.State
	if cfg.NATS.URL == "" {
		if state, err = cluster.ReadState(cfg.Node.DataDir); err != nil {
			return nil, err
		}
	}
	answers, err := s.ask(ctx, conn, size, state)
	if err != nil {
		return nil, err
	}
	if state != nil && s.Fault == "" && !s.unseen() {
		state = newestState(ctx, cfg, conn, state)
	}
	s.remember(state)
	for _, a := range answers {
		s.add(a.info, a.offset)
	}
	s.level()
	s.compare()
	s.judge()
	return s, nil
}

// LookAtDisks asks all processes for the disks of their nodes. state is what is remembered of the cluster.
func LookAtDisks(ctx context.Context, conn *messaging.Conn, state *cluster.State) (*ClusterStatus, error) {
	s := &ClusterStatus{}
	s.remember(state)
	answers, err := askProcesses(ctx, conn, nil)
	for _, a := range answers {
		s.add(a.info, a.offset)
	}
	s.Down = s.silent()
	return s, err
}

// processAnswer is what a process has said, with how far its clock is ahead of this one.
type processAnswer struct {
	info   ProcessInfo
	offset time.Duration
}

func askProcesses(ctx context.Context, conn *messaging.Conn, question []byte) ([]processAnswer, error) {
	asked := time.Now()
	replies, err := conn.Survey(ctx, ClusterSubject, question, locksWait)
	var answers []processAnswer
	for _, r := range replies {
		var info ProcessInfo
		// As for locks: whoever answers must not blind the rest.
		if json.Unmarshal(r.Data, &info) == nil && info.Node != "" && info.from(r.From) {
			answers = append(answers, processAnswer{info, info.Clock.Sub(asked.Add(r.Took / 2))})
		}
	}
	return answers, err
}

// ask looks at the streams, and asks the processes how they are and which of the streams they have not copied yet. A
// stream whose leader has just died, or that has no majority, does not answer for seconds: so it asks the processes at
// the same time, and once they show that a node is down it waits no longer for the streams.
func (s *ClusterStatus) ask(
	ctx context.Context, conn *messaging.Conn, size clustersize.Size, state *cluster.State,
) ([]processAnswer, error) {
	looking, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	looking, cancel := context.WithTimeoutCause(looking, statusTime, fmt.Errorf("no answer within %v", statusTime))
	defer cancel()
	looked := make(chan struct{})
	go func() { defer close(looked); s.look(looking, conn, size) }()
	asking, enough := context.WithCancel(ctx)
	defer enough()
	asked := make(chan struct{})
	var answers []processAnswer
	var err error
	go func() { defer close(asked); answers, err = askProcesses(asking, conn, nil) }()

	select {
	case <-looked:
	case <-asked:
		if err != nil || !allAnswer(state, answers) {
			select {
			case <-looked:
			case <-time.After(leaderless):
				stop(errors.New("no answer yet, as while another node takes over, or without a majority of the nodes"))
			}
		}
		<-looked
	}
	if s.Fault != "" || s.unseen() {
		<-asked
		return answers, err
	}
	enough()
	<-asked
	question, err := s.question()
	if err != nil {
		return nil, err
	}
	return askProcesses(ctx, conn, question)
}

// allAnswer reports whether each node that is remembered has answered.
func allAnswer(state *cluster.State, answers []processAnswer) bool {
	return state == nil || !slices.ContainsFunc(state.Members, func(m cluster.Member) bool {
		return !slices.ContainsFunc(answers, func(a processAnswer) bool { return a.info.Node == m.Name })
	})
}

// unseen reports whether a stream did not answer.
func (s *ClusterStatus) unseen() bool {
	return slices.ContainsFunc(s.Buckets, func(b kvstore.BucketReport) bool { return b.Error != "" })
}

// question names the streams that were found.
func (s *ClusterStatus) question() ([]byte, error) {
	var streams []string
	for _, b := range s.Buckets {
		streams = append(streams, b.Stream())
	}
	return json.Marshal(streams)
}

// compare puts the streams and the nodes together: who leads what, and how the replicas are by what the nodes say of
// their own. Without a cluster of the nodes' own the replicas are on other servers, of which nothing is known here.
func (s *ClusterStatus) compare() {
	for i := range s.Buckets {
		b := &s.Buckets[i]
		b.Leader = cluster.ServerNode(b.Leader)
		for j := range b.Copies {
			b.Copies[j].Server = cluster.ServerNode(b.Copies[j].Server)
		}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		for j := range s.Buckets {
			b := &s.Buckets[j]
			if b.Leader == n.Node {
				n.Leads++
			}
			switch {
			case s.Cluster == "":
			case !n.Up:
				b.Mark(n.Node, kvstore.Offline)
			case slices.Contains(n.copying, b.Stream()):
				b.Mark(n.Node, kvstore.Copying)
			}
			markDamage(b, n)
		}
	}
}

// newestState is what a node remembers of its cluster, with the members of the records where they can be read.
func newestState(ctx context.Context, cfg *config.Config, conn *messaging.Conn, state *cluster.State) *cluster.State {
	ctx, cancel := context.WithTimeout(ctx, statusTime)
	defer cancel()
	book, err := ClusterBook(cfg, conn)
	if err != nil {
		return state
	}
	members, err := book.Members(ctx)
	if err != nil || len(members) == 0 {
		return state
	}
	return state.Follow(members)
}

func (s *ClusterStatus) remember(state *cluster.State) {
	if state == nil {
		return
	}
	s.Cluster, s.Stage, s.Declared = state.ID, string(state.Stage), state.Nodes
	for _, m := range state.Members {
		s.Nodes = append(s.Nodes, NodeStatus{Node: m.Name, Address: m.Route, Roles: []string{}})
	}
}

// add takes what a process has answered; offset is that of its clock.
func (s *ClusterStatus) add(info ProcessInfo, offset time.Duration) {
	i := slices.IndexFunc(s.Nodes, func(n NodeStatus) bool { return n.Node == info.Node })
	if i < 0 {
		i = len(s.Nodes)
		s.Nodes = append(s.Nodes, NodeStatus{Node: info.Node})
	}
	n := &s.Nodes[i]
	n.Up, n.Drained, n.ClockOffsetMS = true, n.Drained || info.Drained, offset.Milliseconds()
	n.Roles = append(n.Roles, info.Roles...)
	slices.Sort(n.Roles)
	if !strings.Contains(n.Version, info.Version) { // the processes of a node may differ during an upgrade
		n.Version = strings.TrimPrefix(n.Version+" "+info.Version, " ")
	}
	n.copying = append(n.copying, info.Copying...)
	n.Stuck += info.Stuck
	n.Damage = append(n.Damage, info.Damage...)
	if info.ChecksHealth {
		s.healthCheckers = append(s.healthCheckers, info)
	}
	if info.Disk != nil {
		n.Disk = info.Disk
	}
	if !info.CertificateExpires.IsZero() {
		n.CertificateExpires = info.CertificateExpires
	}
}

// Copying is an error while a node that is up has not copied all that it is to have.
func (s *ClusterStatus) Copying() error {
	if s.Fault != "" {
		return errors.New(s.Fault)
	}
	for _, b := range s.Buckets {
		if servers := b.In(kvstore.Copying); len(servers) > 0 {
			return fmt.Errorf("%s is being copied to %s", b.Bucket, strings.Join(servers, ", "))
		}
	}
	return nil
}

// level makes the offsets those from the median, so that it does not matter whose clock is asked.
func (s *ClusterStatus) level() {
	slices.SortFunc(s.Nodes, func(a, b NodeStatus) int { return strings.Compare(a.Node, b.Node) })
	var offsets []int64
	for _, n := range s.Nodes {
		if n.Up {
			offsets = append(offsets, n.ClockOffsetMS)
		}
	}
	if len(offsets) == 0 {
		return
	}
	slices.Sort(offsets)
	median := offsets[(len(offsets)-1)/2]
	for i := range s.Nodes {
		if s.Nodes[i].Up {
			s.Nodes[i].ClockOffsetMS -= median
		}
	}
}

func (s *ClusterStatus) look(ctx context.Context, conn *messaging.Conn, size clustersize.Size) {
	buckets, err := kvstore.Audit(ctx, conn.JetStream(), size)
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		s.Fault = err.Error()
		return
	}
	for i := range buckets {
		if buckets[i].Error != "" && ctx.Err() != nil {
			buckets[i].Error = context.Cause(ctx).Error()
		}
	}
	s.Buckets = buckets
}

// Findings are what the doctor has to say about it.
func (s *ClusterStatus) Findings() []Finding {
	var found []Finding
	add := func(fault bool, mend, format string, args ...any) {
		found = append(found, Finding{Fault: fault, What: fmt.Sprintf(format, args...), Mend: mend})
	}
	up, drained, versions := 0, []string{}, []string{}
	for _, n := range s.Nodes {
		if !n.Up && s.Stage == string(cluster.Alone) {
			add(true, "spinifex up", "%s has joined, and does not run or waits until all %d nodes do", n.Node, s.Declared)
			continue
		}
		if !n.Up {
			continue
		}
		up++
		if n.Drained {
			drained = append(drained, n.Node)
		}
		versions = append(versions, n.Version)
		if n.Disk != nil && n.Disk.Filling() && !n.Disk.Full() && n.Stuck == "" {
			add(false, "df -h", "the disk of %s is %.0f %% full: nothing new is taken when only its reserve is left",
				n.Node, 100*n.Disk.Used())
		}
		if offset := time.Duration(n.ClockOffsetMS) * time.Millisecond; offset.Abs() > maxClockOffset {
			add(false, "chronyc makestep", "the clock of %s is %s from the others'", n.Node, offset)
		}
		if left := time.Until(n.CertificateExpires); !n.CertificateExpires.IsZero() && left < certificateSoon {
			add(true, "spinifex up", "the certificate of %s ends %s and was not renewed", n.Node, n.CertificateExpires.Format(time.RFC3339))
		}
	}
	stores, works, _, _ := s.stores()
	down := s.silent()
	switch {
	case len(down) == 0:
	case works < majority(stores):
		add(true, "spinifex up", "the nodes %s do not answer, and nothing can be stored until one of them runs: start them",
			strings.Join(down, ", "))
	default:
		for _, name := range down {
			add(true, "spinifex up", "the node %s does not answer: start it, or let another one take its place", name)
		}
	}
	if up > 0 && len(drained) == up {
		add(true, "spinifex node uncordon "+drained[0], "every node that runs is drained: nobody does the work of leaders")
	}
	if s.Cluster != "" && len(s.Nodes) < s.Declared {
		add(true, "spinifex cluster token", "the cluster has %d of %d declared nodes: let another one join, %s", len(s.Nodes), s.Declared, s.endures())
	}
	slices.Sort(versions)
	if versions = slices.Compact(versions); len(versions) > 1 {
		add(false, "spinifex version", "the nodes run different versions: %s", strings.Join(versions, ", "))
	}
	if s.Fault != "" && len(down) == 0 {
		add(true, "spinifex cluster status", "the streams cannot be looked at, %d of %d nodes are up: %s", up, max(len(s.Nodes), s.Declared), s.Fault)
	}
	return slices.Concat(found, s.damageFindings(), s.replicas())
}

// endures says how many more nodes the cloud survives.
func (s *ClusterStatus) endures() string {
	if spare := len(s.Nodes) - majority(len(s.Nodes)); spare > 0 {
		return fmt.Sprintf("%d may still stop at a time", spare)
	}
	return "until then everything stops with the next one that does"
}

// replicas says what is wrong with the buckets' replicas.
func (s *ClusterStatus) replicas() []Finding {
	var found []Finding
	add := func(mend, format string, args ...any) {
		found = append(found, Finding{Fault: true, What: fmt.Sprintf(format, args...), Mend: mend})
	}
	var few []string
	copying, away := map[string][]string{}, map[string][]string{} // buckets by server
	unseen := map[string][]string{}                               // buckets by the reason
	for _, b := range s.Buckets {
		switch {
		case b.Error != "":
			unseen[b.Error] = append(unseen[b.Error], b.Bucket)
		case b.ReplicasActual < b.ReplicasWanted:
			few = append(few, b.Bucket)
		case len(b.Copies) > 0 && len(b.Copies) < b.ReplicasWanted: // a server was taken out and none has its place
			few = append(few, b.Bucket)
		}
		for _, server := range b.In(kvstore.Copying) {
			copying[server] = append(copying[server], b.Bucket)
		}
		for _, server := range b.In(kvstore.Offline) {
			away[server] = append(away[server], b.Bucket)
		}
	}
	for _, name := range s.silent() {
		delete(away, name)
		clear(unseen) // what it has led is led by another one in a moment
	}
	for _, n := range s.Nodes {
		switch {
		case n.Stuck != "":
			add("df -h", "the NATS server of %s takes no writes, and goes on by itself once it can: %s", n.Node, n.Stuck)
			delete(copying, n.Node)
			delete(away, n.Node)
		case n.Disk != nil && n.Disk.Full():
			add("df -h", "the disk of %s is full: free some space; when half of the nodes are so, nothing new is taken", n.Node)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(unseen)) {
		add(mendAudit, "cannot be looked at: %s: %s", strings.Join(unseen[reason], ", "), reason)
	}
	if len(few) > 0 {
		add("spinifex up", "fewer replicas than declared, which the nodes mend when enough of them are up: %s", strings.Join(few, ", "))
	}
	for _, server := range slices.Sorted(maps.Keys(copying)) {
		add(mendAudit, "wait until %s has copied the rest of %s: what it does not have yet is lost or waits if another node dies now",
			server, strings.Join(copying[server], ", "))
	}
	for _, server := range slices.Sorted(maps.Keys(away)) {
		add("spinifex up", "the replicas on %s are offline, start it or let another node take its place: %s", server, strings.Join(away[server], ", "))
	}
	return found
}
