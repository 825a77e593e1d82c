package operator

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

// DeclaredSize is that of the node's cluster for the embedded server, one node without a cluster, and what is
// configured for an external cluster; undeclared is fine for an external server that is no cluster.
func DeclaredSize(cfg *config.Config) (clustersize.Size, error) {
	switch {
	case cfg.NATS.URL == "":
		state, err := cluster.ReadState(cfg.Node.DataDir)
		if err != nil {
			return clustersize.Size{}, err
		}
		return state.Size()
	case cfg.NATS.Servers > 0:
		return clustersize.Declare(cfg.NATS.Servers)
	}
	return clustersize.Size{}, nil
}

// ExternalNATS is how the servers at nats.url are reached.
func ExternalNATS(cfg *config.Config) (messaging.Options, error) {
	opts := messaging.Options{URL: cfg.NATS.URL}
	if cfg.NATS.Certificate == "" {
		return opts, nil
	}
	id, err := pki.Load(cfg.NATS.Certificate)
	if err != nil {
		return opts, fmt.Errorf("nats.certificate = %q: %w", cfg.NATS.Certificate, err)
	}
	if time.Now().After(id.Expires()) {
		return opts, fmt.Errorf("nats.certificate = %q: it ended %s: make another with spinifex cluster certificate", cfg.NATS.Certificate, id.Expires().Format(time.RFC3339))
	}
	opts.TLS = id.Client()
	return opts, nil
}

// ClusterBook returns the records of the cluster of a connection, for commands.
func ClusterBook(cfg *config.Config, conn *messaging.Conn) (*cluster.Membership, error) {
	size, err := DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	open := func(name string) *kvstore.Bucket { return kvstore.Open(conn.JetStream(), name, kvstore.WithSize(size)) }
	return cluster.NewMembership(open), nil
}

// Within makes options those of a connection to a server of this process, as the operator.
func Within(store *node.NATSServer, opts messaging.Options) messaging.Options {
	client := store.Client(node.RoleOperator)
	opts.InProcess, opts.User, opts.Password = store, client.User, client.Password
	return opts
}

// OpenIdle locks the directory of a node that does not run, and reads what it remembers of its cluster.
func OpenIdle(cfg *config.Config, command string) (*node.DataDir, *cluster.State, error) {
	if cfg.NATS.URL != "" {
		return nil, nil, errors.New("nats.url is set: nodes that use an external NATS server need no cluster of their own")
	}
	data, err := node.OpenDataDir(cfg.Node.DataDir, node.RoleNATS, node.RoleDaemon)
	if errors.Is(err, node.ErrInUse) {
		return nil, nil, fmt.Errorf("this node runs: stop it, then spinifex %s, then start it again: %w", command, err)
	}
	if err != nil {
		return nil, nil, err
	}
	state, err := cluster.ReadState(cfg.Node.DataDir)
	if err != nil {
		return nil, nil, errors.Join(err, data.Close())
	}
	return data, state, nil
}

// CheckStateKept refuses the directory of a node that does not know any more that it is one of a cluster: it would begin a
// cloud of its own, without a user or a zone, under the addresses where clients look for theirs.
func CheckStateKept(data *node.DataDir, state *cluster.State) error {
	if state != nil || !HasCopies(data) {
		return nil
	}
	return fmt.Errorf("node.data_dir = %q: it is that of a node of a cluster, and the file cluster/state.json is gone: put it back, or take the node out with spinifex cluster leave on another one, move the directory away and join again", data.Path())
}

// HasCopies reports whether a node has streams of a cluster.
func HasCopies(data *node.DataDir) bool {
	_, err := os.Stat(data.Path("nats", "cluster"))
	return err == nil
}
