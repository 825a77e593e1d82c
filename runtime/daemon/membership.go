package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// InitCluster makes a cluster of that many nodes, of which this one is the first, and returns a join token for each
// other one that has not joined (see cluster.Init). The node must not run. advertise is the address under which the others reach it.
func InitCluster(ctx context.Context, cfg *config.Config, nodes int, advertise string, log *slog.Logger) ([]string, error) {
	if nodes < cluster.MinNodes {
		return nil, fmt.Errorf("--nodes = %d: want %d or more, for fewer survive no failure", nodes, cluster.MinNodes)
	}
	data, state, err := operator.OpenIdle(cfg, "cluster init")
	if err != nil {
		return nil, err
	}
	defer data.Close()
	if err := operator.CheckStateKept(data, state); err != nil {
		return nil, err
	}
	switch {
	case state == nil:
	case state.Stage == cluster.Left:
		return nil, fmt.Errorf("node.data_dir = %q: it is that of a node which has left the cluster %s: name a new one for another cloud", cfg.Node.DataDir, state.ID)
	case state.Stage != cluster.Alone:
		return nil, fmt.Errorf("node.data_dir = %q: the node is in the cluster %s already: start it with spinifex up; spinifex cluster token lets another one join", cfg.Node.DataDir, state.ID)
	case state.Node != cfg.Node.Name:
		return nil, fmt.Errorf("node.name = %q: this node is the first of its cluster as %s", cfg.Node.Name, state.Node)
	}
	alone, err := node.OpenAlone(ctx, data, log)
	if err != nil {
		return nil, err
	}
	defer alone.Stop()
	conn, err := messaging.Connect(ctx, messaging.Options{
		Name: cfg.Node.Name + "/init", InProcess: alone, User: alone.Client(node.RoleOperator).User, Password: alone.Client(node.RoleOperator).Password, Log: log,
	})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := operator.CheckRestored(ctx, conn); err != nil {
		return nil, err
	}
	size, err := operator.DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	bucket := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name, kvstore.WithSize(size)) }
	if err := checkRename(ctx, bucket, cfg.Node.Name, data.NodeID()); err != nil {
		return nil, err
	}
	book, err := operator.ClusterBook(cfg, conn)
	if err != nil {
		return nil, err
	}
	return cluster.Init(ctx, book, nodeOptions(cfg, data, advertise), nodes)
}

// JoinCluster makes this node, which must not run and never have run by itself, one of the cluster that a token is
// for. addr is any node of it. advertise may be empty: then others reach this node where nats.cluster listens, or
// under the address from which it reaches addr. Once it is let in, what it has of a cluster that it has left is deleted, and
// told is told.
func JoinCluster(ctx context.Context, cfg *config.Config, addr, token, advertise string, told func(string)) (*cluster.State, error) {
	data, state, err := operator.OpenIdle(cfg, "cluster join")
	if err != nil {
		return nil, err
	}
	defer data.Close()
	if err := operator.CheckStateKept(data, state); err != nil {
		return nil, err
	}
	if state.Clustered() && !errors.Is(cluster.CheckMember(ctx, cfg.Node.DataDir, state), cluster.ErrLeft) {
		return nil, fmt.Errorf("node.data_dir = %q: the node is in the cluster %s already: start it with spinifex up", cfg.Node.DataDir, state.ID)
	}
	if _, err := os.Stat(data.Path("nats", "jetstream")); err == nil {
		return nil, fmt.Errorf("node.data_dir = %q: it holds a cloud of its own, which joining would leave behind: move it away, or name another directory", cfg.Node.DataDir)
	}
	if advertise == "" {
		if advertise, err = ownAddress(ctx, cfg, addr); err != nil {
			return nil, err
		}
	}
	return cluster.Join(ctx, addr, token, nodeOptions(cfg, data, advertise), func() error {
		if err := os.RemoveAll(data.Path(keptNetworks)); err != nil {
			return err
		}
		old := data.Path("nats", "cluster")
		if _, err := os.Stat(old); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		told("deleting the records of the cluster that this node has left")
		return os.RemoveAll(old)
	})
}

// MoveNodes tells this node, which must not run, at which addresses members of its cluster are reached now, by name.
func MoveNodes(cfg *config.Config, hosts map[string]string) error {
	data, state, err := operator.OpenIdle(cfg, "cluster address")
	if err != nil {
		return err
	}
	defer data.Close()
	return state.Move(cfg.Node.DataDir, hosts, time.Now())
}

// JoinToken makes another token of the node's cluster, good for a while.
func JoinToken(ctx context.Context, cfg *config.Config, conn *messaging.Conn, life time.Duration) (string, error) {
	return joinToken(ctx, cfg, conn, life, "")
}

func joinToken(ctx context.Context, cfg *config.Config, conn *messaging.Conn, life time.Duration, replaces string) (string, error) {
	if life <= 0 || life > cluster.MaxTokenLife {
		return "", fmt.Errorf("--valid = %s: want a time up to %s", life, cluster.MaxTokenLife)
	}
	book, err := operator.ClusterBook(cfg, conn)
	if err != nil {
		return "", err
	}
	return book.Token(ctx, cfg.Node.DataDir, life, replaces)
}

// ReplaceNode makes a join token for a machine that takes the place and the name of one that is gone for good: that one is
// forgotten when the new one joins. It must not run: it could not be told from the new one.
func ReplaceNode(ctx context.Context, cfg *config.Config, conn *messaging.Conn, life time.Duration, name string) (string, error) {
	book, err := operator.ClusterBook(cfg, conn)
	if err != nil {
		return "", err
	}
	members, err := book.Members(ctx)
	if err != nil {
		return "", err
	}
	if !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Name == name }) {
		return "", fmt.Errorf("--replace = %q: no node of the cluster has that name", name)
	}
	runs, err := operator.NodeRuns(ctx, conn, name)
	if err != nil {
		return "", err
	}
	if runs {
		return "", fmt.Errorf("--replace = %q: the node runs: stop it first, and never start it again", name)
	}
	return joinToken(ctx, cfg, conn, life, name)
}

// Certificate writes a certificate for one role on a host without a NATS server of its own into a directory, with
// which it uses those of this node's cluster. It returns when it ends.
func Certificate(ctx context.Context, cfg *config.Config, conn *messaging.Conn, role node.Role, host, dir string) (time.Time, error) {
	roles := []node.Role{node.RoleDaemon, node.RoleVPCD, node.RoleAWSGW, node.RoleDNS, node.RoleAgent}
	if !slices.Contains(roles, role) {
		return time.Time{}, fmt.Errorf("--role = %q: want one of %q", role, roles)
	}
	if err := config.CheckNodeName(host); err != nil {
		return time.Time{}, fmt.Errorf("--host = %q: %w", host, err)
	}
	state, err := cluster.ReadState(cfg.Node.DataDir)
	if err != nil {
		return time.Time{}, err
	}
	if state == nil {
		return time.Time{}, errors.New("this node is in no cluster: see spinifex cluster init")
	}
	if _, taken := state.Member(host); taken {
		return time.Time{}, fmt.Errorf("--host = %q: a node of the cluster has that name", host)
	}
	book, err := operator.ClusterBook(cfg, conn)
	if err != nil {
		return time.Time{}, err
	}
	id, err := book.Certify(ctx, cfg.Node.DataDir, state.Node, pki.Name{Node: host, Use: string(role)}, dir)
	if err != nil {
		return time.Time{}, err
	}
	return id.Expires(), nil
}

// Revoke has all nodes refuse the certificates that a host without a NATS server has had so far.
func Revoke(ctx context.Context, cfg *config.Config, conn *messaging.Conn, host string) error {
	if err := config.CheckNodeName(host); err != nil {
		return fmt.Errorf("%q: %w", host, err)
	}
	book, err := operator.ClusterBook(cfg, conn)
	if err != nil {
		return err
	}
	members, err := book.Members(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Name == host }) {
		return fmt.Errorf("%s is a node of the cluster: take it out with spinifex cluster leave", host)
	}
	return book.Revoke(ctx, host)
}

func nodeOptions(cfg *config.Config, data *node.DataDir, advertise string) cluster.NodeOptions {
	port := func(listen string) string { _, port, _ := net.SplitHostPort(listen); return port }
	return cluster.NodeOptions{
		Name: cfg.Node.Name, NodeID: data.NodeID(), DataDir: cfg.Node.DataDir, SealingKey: cfg.Node.SealingKey,
		Host: advertise, RoutePort: port(cfg.NATS.Cluster), JoinPort: port(cfg.Cluster.Listen),
	}
}

// ownAddress is where other nodes reach this one: where it listens for them, or the address from which it
// reaches one of them when it listens on all.
func ownAddress(ctx context.Context, cfg *config.Config, addr string) (string, error) {
	if own := listenAddrs(cfg.NATS.Cluster); len(own) == 1 {
		return own[0].String(), nil
	}
	if _, _, err := net.SplitHostPort(addr); err != nil {
		addr = net.JoinHostPort(addr, cluster.JoinPort)
	}
	dialer := net.Dialer{Timeout: 5 * time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return "", fmt.Errorf("reach the cluster: %w", err)
	}
	defer conn.Close()
	host, _, err := net.SplitHostPort(conn.LocalAddr().String())
	return host, err
}
