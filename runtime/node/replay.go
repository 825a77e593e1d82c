package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"
	_ "unsafe" // for linkname

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// privateStartTimeout is how long a temporary server has to accept connections.
const privateStartTimeout = 30 * time.Second

// lookupRaftNode is private to the server, whose API lowers only the quorum of the meta group.
//
//go:linkname lookupRaftNode github.com/nats-io/nats-server/v2/server.(*Server).lookupRaftNode
func lookupRaftNode(s *server.Server, group string) server.RaftNode

// Replay says what OpenReplayed has found.
type Replay struct {
	// Incomplete are the streams whose Raft log could not be applied, as when the node was still fetching them.
	Incomplete []string
	// Absent are the cluster's streams of which this node has no replica.
	Absent []string
}

// OpenReplayed is OpenCopy with all entries of the Raft logs applied. A write is acknowledged once a majority has it in
// its log, so the files of a follower's streams lack the latest ones. cluster needs Name and Server.
// patience is how long it waits while no log makes progress.
func OpenReplayed(
	ctx context.Context, data *DataDir, cluster ClusterOptions, dir string, patience time.Duration, log *slog.Logger,
) (*NATSServer, Replay, error) {
	plain, err := OpenCopy(ctx, data, dir, log)
	if err != nil {
		return nil, Replay{}, err
	}
	before, err := streamDetails(plain.running())
	plain.Stop()
	if err != nil {
		return nil, Replay{}, err
	}
	// The server would truncate such a log without an error, and its stream need not become shorter for that.
	damaged, err := Store(data, true).StreamsWithDamagedRaftLogs()
	if err != nil {
		return nil, Replay{}, fmt.Errorf("verify the Raft logs: %w", err)
	}
	scratch := filepath.Join(dir, "replay")
	defer os.RemoveAll(scratch)
	original := os.DirFS(data.Path("nats", "cluster", "jetstream"))
	if err := os.CopyFS(filepath.Join(scratch, "jetstream"), original); err != nil {
		return nil, Replay{}, fmt.Errorf("copy the Raft logs: %w", err)
	}
	applied, assigned, err := replayLogs(ctx, cluster, scratch, patience)
	// A damaged list of streams may lack streams, have deleted ones, or keep the server from starting.
	listDamaged := slices.Contains(damaged, storecheck.StreamList)
	if err != nil && (!listDamaged || ctx.Err() != nil) {
		return nil, Replay{}, fmt.Errorf("apply the Raft logs: %w", err)
	}
	if err != nil {
		log.Warn("this node's list of streams is damaged, so no Raft log can be applied", "error", err)
	} else if listDamaged {
		log.Warn("this node's list of streams is damaged, so the Raft logs of unlisted streams cannot be applied")
	}
	var result Replay
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if listDamaged && !slices.Contains(assigned, name) {
			result.Incomplete = append(result.Incomplete, name)
		}
	}
	streams := filepath.Join("jetstream", server.DEFAULT_GLOBAL_ACCOUNT, "streams")
	for _, name := range assigned {
		last, isApplied := applied[name]
		old, hasFiles := before[name]
		switch {
		case isApplied && last >= old.State.LastSeq: // the server truncates a stream whose log is damaged
			target := filepath.Join(dir, streams, name)
			if err := os.RemoveAll(target); err != nil {
				return nil, result, err
			}
			if err := copyStream(ctx, filepath.Join(scratch, streams, name), target); err != nil {
				return nil, result, fmt.Errorf("copy the stream %s: %w", name, err)
			}
			if slices.Contains(damaged, name) {
				result.Incomplete = append(result.Incomplete, name)
			}
		case hasFiles || listDamaged:
			result.Incomplete = append(result.Incomplete, name)
		default:
			result.Absent = append(result.Absent, name)
		}
	}
	store, err := openQuiet(ctx, data, storecheck.Store{Dir: dir}, log)
	return store, result, err
}

func streamDetails(srv *server.Server) (map[string]server.StreamDetail, error) {
	options := &server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Streams: true, RaftGroups: true}
	account, err := srv.JszAccount(options)
	if err != nil {
		return nil, fmt.Errorf("list the streams: %w", err)
	}
	details := map[string]server.StreamDetail{}
	for _, stream := range account.Streams {
		details[stream.Name] = stream
	}
	return details, nil
}

// replayLogs runs a member's server without its peers, and has it lead every group. It returns the last sequence of
// each stream whose log is applied, and the sorted names of all streams of the cluster.
func replayLogs(
	ctx context.Context, cluster ClusterOptions, dir string, patience time.Duration,
) (applied map[string]uint64, assigned []string, err error) {
	const loopback, user = "127.0.0.1", "replay"
	password := rand.Text()
	opts := &server.Options{
		Host: loopback, Port: server.RANDOM_PORT, Username: user, Password: password,
		MaxPayload: MaxPayload, NoSigs: true,
		Cluster: server.ClusterOpts{
			Name: cluster.Name, Host: loopback, Port: server.RANDOM_PORT, Username: user, Password: password,
		},
	}
	// Raft groups do not run until the server has a route, so it gets one to a server without JetStream.
	companion, err := startPrivate(opts.Clone())
	if err != nil {
		return nil, nil, err
	}
	defer companion.Shutdown()
	opts.Routes = []*url.URL{
		{Scheme: "nats-route", User: url.UserPassword(user, password), Host: companion.ClusterAddr().String()},
	}
	opts.ServerName = cluster.Server
	opts.JetStream = true
	opts.StoreDir = dir
	opts.JetStreamMaxStore = storeLimit
	opts.SyncAlways = true // it decides how the server recovers a stream after a crash
	srv, err := startPrivate(opts)
	if err != nil {
		return nil, nil, err
	}
	defer srv.WaitForShutdown()
	defer srv.Shutdown()
	if len(leadAlone(ctx, srv, []string{metaGroup}, patience)) > 0 {
		return nil, nil, errors.Join(context.Cause(ctx), errors.New("the log of the stream assignments is unusable"))
	}
	conn, err := messaging.Connect(ctx, messaging.Options{
		Name: user, InProcess: srv, User: user, Password: password, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	if err := conn.WaitJetStream(ctx); err != nil {
		return nil, nil, err
	}
	if assigned, err = kvstore.StreamNames(ctx, conn.JetStream()); err != nil {
		return nil, nil, err
	}
	slices.Sort(assigned)
	applied, err = replayStreams(ctx, srv, patience)
	return applied, assigned, err
}

func startPrivate(opts *server.Options) (*server.Server, error) {
	srv, err := server.NewServer(opts)
	if err != nil {
		return nil, err
	}
	log := &serverLog{log: slog.New(slog.DiscardHandler)}
	srv.SetLoggerV2(log, false, false, false)
	srv.Start()
	if log.fatal() != nil || !srv.ReadyForConnections(privateStartTimeout) {
		srv.Shutdown()
		return nil, errors.Join(errors.New("cannot start a temporary NATS server"), log.fatal())
	}
	return srv, nil
}

func replayStreams(ctx context.Context, srv *server.Server, patience time.Duration) (map[string]uint64, error) {
	details, err := streamDetails(srv)
	if err != nil {
		return nil, err
	}
	var groups []string
	for _, stream := range details {
		if lookupRaftNode(srv, stream.RaftGroup) != nil { // a single replica has no log
			groups = append(groups, stream.RaftGroup)
		}
	}
	stuck := leadAlone(ctx, srv, groups, patience)
	if details, err = streamDetails(srv); err != nil {
		return nil, err
	}
	applied := map[string]uint64{}
	for name, stream := range details {
		if !slices.Contains(stuck, stream.RaftGroup) {
			applied[name] = stream.State.LastSeq
		}
	}
	return applied, context.Cause(ctx)
}

// leadAlone lowers the quorum of Raft groups to one, and waits until they have applied their logs. It returns the
// groups that have not.
func leadAlone(ctx context.Context, srv *server.Server, groups []string, patience time.Duration) []string {
	progress := map[string]uint64{}
	var waited time.Duration // counts polls, so a suspended or blocked process loses no patience
	isApplied := func(group string) bool {
		raft := lookupRaftNode(srv, group)
		if raft == nil {
			return false
		}
		if !raft.InRescue() {
			_, _, _ = raft.RescueQuorum(1) // it is refused until the old leader is found to be silent
		}
		if _, _, applied := raft.Progress(); applied > progress[group] {
			progress[group] = applied
			waited = 0
		}
		return raft.Leader() // true only once all earlier entries are applied
	}
	for ; ; waited += readyPoll {
		groups = slices.DeleteFunc(groups, isApplied)
		if len(groups) == 0 || waited > patience || retry.Sleep(ctx, readyPoll) != nil {
			return groups
		}
	}
}
