package keyadmin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/keyring"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

const (
	// silentAfter is how long a process or node may not respond before a rotation counts it as down.
	silentAfter = 5 * time.Second
	// stepTimeout is how long the running processes may take to apply one step of a rotation.
	stepTimeout = 2 * time.Minute
	// fetchAttempts is how often a command requests a missing key before it considers the key lost.
	fetchAttempts = 3
)

// KeyAdmin rotates the keys of a running cloud. Each step is a compare-and-swap of one record, so a command can be
// killed anywhere and run again, and of two concurrent commands one fails.
type KeyAdmin struct {
	cfg      *config.Config
	conn     *messaging.Conn
	size     clustersize.Size
	members  []cluster.Member // empty outside a cluster
	member   *keyring.Member
	sealer   *seal.Sealer
	progress func(string)
}

// WithKeyAdmin brings this host's key file up to date and calls do.
func WithKeyAdmin(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, progress func(string), do func(*KeyAdmin) error,
) error {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return err
	}
	nodes := kvstore.Open(conn.JetStream(), messaging.NodesBucket, kvstore.WithSize(size))
	enabled, err := formats.Read(ctx, nodes)
	if err != nil {
		return err
	}
	if !slices.Contains(enabled, formats.KeyRotation) {
		return fmt.Errorf("keys cannot be rotated until all nodes run a release that supports it "+
			"(storage format %q): see spinifex doctor", formats.KeyRotation)
	}
	sealer, err := loadOwnKeyFile(cfg)
	if err != nil {
		return err
	}
	if err := checkKeyFileDurable(cfg.Node.SealingKey, cfg.Node.DataDir); err != nil {
		return err
	}
	endpoint := rpc.Endpoint{Conn: conn, Node: cfg.Node.Name, Log: slog.New(slog.DiscardHandler)}
	member := &keyring.Member{File: cfg.KeyFile(), Nodes: nodes, RPC: endpoint}
	admin := &KeyAdmin{cfg: cfg, conn: conn, size: size, member: member, sealer: sealer, progress: progress}
	if admin.members, err = formedMembers(ctx, cfg, conn); err != nil {
		return err
	}
	if err := admin.catchUp(ctx); err != nil {
		return err
	}

	// This host may run no daemon that could hand out a new key.
	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	serving.Go(func() { _ = member.Serve(ctx) }) // if it fails, waiting for the processes reports the consequence
	return do(admin)
}

// formedMembers returns the members of this node's cluster, or none if it has not formed.
func formedMembers(ctx context.Context, cfg *config.Config, conn *messaging.Conn) ([]cluster.Member, error) {
	state, err := cluster.ReadState(cfg.Node.DataDir)
	if err != nil || !state.Clustered() {
		return nil, err
	}
	membership, err := cluster.OpenMembership(cfg, conn)
	if err != nil {
		return nil, err
	}
	return membership.Members(ctx)
}

func (a *KeyAdmin) catchUp(ctx context.Context) error {
	var record *keyring.Record
	var err error
	for range fetchAttempts {
		if record, err = a.member.Sync(ctx); !errors.Is(err, keyring.ErrKeyUnavailable) {
			break
		}
	}
	if errors.Is(err, keyring.ErrKeyUnavailable) {
		a.progress("no running node has the key that an earlier command created; discarding it if it is unused")
		return a.member.Abandon(ctx, record)
	}
	if err != nil {
		return err
	}
	return a.member.Republish(ctx, record)
}

// publish applies a change to the state of the keys: first in the store, so that this host is never ahead of it.
func (a *KeyAdmin) publish(ctx context.Context, before seal.State, change func(*seal.State)) (seal.State, error) {
	state := before.Clone()
	state.Serial++
	change(&state)
	if err := keyring.Publish(ctx, a.member.Nodes, a.sealer, state); err != nil {
		return state, err
	}
	return state, a.member.File.Apply(state)
}

// awaitState waits until every running process uses a state. In a cluster that must include a majority of the nodes,
// so that any quorum has a node with all keys.
func (a *KeyAdmin) awaitState(ctx context.Context, state seal.State) (silent []string, err error) {
	applied := func(p survey.ProcessInfo) bool { return p.Keys.Serial >= state.Serial }
	silent, err = a.await(ctx, applied)
	if err != nil {
		return nil, err
	}
	if down := a.membersAmong(silent); len(down) > 0 && 2*len(down) >= len(a.members) {
		return nil, fmt.Errorf("half or more of the nodes do not respond (%s): start them and run the command again",
			strings.Join(down, ", "))
	}
	return silent, nil
}

func (a *KeyAdmin) membersAmong(nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return !a.isMember(name) })
}

// await surveys the processes that hold keys until applied is true for all that respond. It returns the registered
// nodes that have not responded.
func (a *KeyAdmin) await(ctx context.Context, applied func(survey.ProcessInfo) bool) (silent []string, err error) {
	return a.awaitWithin(ctx, stepTimeout, applied)
}

// lagError names a process that has not completed a step in time.
type lagError struct{ process survey.ProcessInfo }

func (e *lagError) Error() string {
	return describeLag(e.process) + "; fix or stop it, then run the command again"
}

// awaitWithin is await with a timeout, after which it returns a *lagError.
func (a *KeyAdmin) awaitWithin(
	ctx context.Context, timeout time.Duration, applied func(survey.ProcessInfo) bool,
) (silent []string, err error) {
	silent, err = cluster.NodeNames(ctx, a.member.Nodes)
	if err != nil {
		return nil, err
	}
	type laggard struct {
		info survey.ProcessInfo
		seen time.Time
	}
	behind := map[string]laggard{}
	for start := time.Now(); ctx.Err() == nil; {
		reports, err := survey.Processes(ctx, a.conn, nil)
		if err != nil {
			return nil, err
		}
		for _, report := range reports {
			process := report.Info
			delete(behind, process.Process)
			if process.Keys != nil && !applied(process) {
				behind[process.Process] = laggard{info: process, seen: time.Now()}
			}
			// A member counts only through the process that has its certificate, not through its other roles.
			if !process.CertificateExpires.IsZero() && process.Keys != nil || !a.isMember(process.Node) {
				silent = slices.DeleteFunc(silent, func(name string) bool { return name == process.Node })
			}
		}
		for name, l := range behind {
			if time.Since(l.seen) > silentAfter {
				delete(behind, name)
				silent = append(silent, l.info.Node)
			}
		}
		if len(behind) == 0 && (len(silent) == 0 || time.Since(start) > silentAfter) {
			return slices.Compact(slices.Sorted(slices.Values(silent))), nil
		}
		if time.Since(start) > timeout && len(behind) > 0 {
			first := behind[slices.Min(slices.Collect(maps.Keys(behind)))].info
			return nil, &lagError{process: first}
		}
	}
	return nil, context.Cause(ctx)
}

func (a *KeyAdmin) isMember(name string) bool {
	return slices.ContainsFunc(a.members, func(m cluster.Member) bool { return m.Name == name })
}

func describeLag(process survey.ProcessInfo) string {
	text := process.Process + " has not applied the last change of the keys"
	if process.Keys.Error != "" {
		text += fmt.Sprintf(": %.300q", process.Keys.Error)
	}
	return text
}
