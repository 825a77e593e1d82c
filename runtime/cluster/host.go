package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// host is host.<node> in messaging.NodesBucket: which machine has the name of a node that joins nobody, as it uses NATS
// servers elsewhere.
type host struct {
	Node   string    `json:"node"`
	NodeID string    `json:"node_id"`
	Since  time.Time `json:"since"`
}

// HostKey is the key of the record that says which machine has a node's name.
func HostKey(node string) string { return "host." + kvstore.EscapeToken(node) }

// NodeNames returns the names of all registered nodes: the members, and the hosts that use NATS servers elsewhere.
func NodeNames(ctx context.Context, nodes *kvstore.Bucket) ([]string, error) {
	var names []string
	for r, err := range kvstore.NewStore[Member](nodes, recordVersion).List(ctx, "member.") {
		if err != nil {
			return nil, fmt.Errorf("cluster: list the members: %w", err)
		}
		names = append(names, r.Value.Name)
	}
	for r, err := range kvstore.NewStore[host](nodes, recordVersion).List(ctx, "host.") {
		if err != nil {
			return nil, fmt.Errorf("cluster: list the hosts: %w", err)
		}
		names = append(names, r.Value.Node)
	}
	return names, nil
}

// CheckName is ErrNameTaken when another machine than that with an id has a node's name. mine says that this one has it.
func CheckName(ctx context.Context, nodes *kvstore.Bucket, node, id string) (mine bool, err error) {
	m, _, err := kvstore.NewStore[Member](nodes, recordVersion).Get(ctx, memberKey(node))
	switch {
	case errors.Is(err, kvstore.ErrNotFound):
		return checkHost(ctx, nodes, node, id)
	case err != nil:
		return false, fmt.Errorf("cluster: look up the owner of name %s: %w", node, err)
	case m.NodeID != id:
		return false, nameTaken(*m)
	}
	return true, nil
}

// checkHost is CheckName among the machines that have joined nobody.
func checkHost(ctx context.Context, nodes *kvstore.Bucket, node, id string) (mine bool, err error) {
	h, _, err := kvstore.NewStore[host](nodes, recordVersion).Get(ctx, HostKey(node))
	switch {
	case errors.Is(err, kvstore.ErrNotFound):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("cluster: look up the owner of name %s: %w", node, err)
	case h.NodeID != id:
		return false,
			fmt.Errorf("%w: %s is the node with id %s; give this machine another node.name, or, if that node is "+
				"permanently gone, free its name with spinifex node forget %s",
				ErrNameTaken, node, h.NodeID, node)
	}
	return true, nil
}

// TakeName notes that a node's name, which nobody has, is that of the machine with an id. It is kvstore.ErrConflict when
// somebody was faster.
func TakeName(ctx context.Context, nodes *kvstore.Bucket, node, id string) error {
	_, err := kvstore.NewStore[host](nodes, recordVersion).Create(ctx, HostKey(node), &host{Node: node, NodeID: id, Since: time.Now().UTC()})
	return err
}

// FreeName lets another machine have the name of a node, and forgets what is recorded of the one that had it. When it is
// interrupted it is done again. A member is refused: it leaves.
func FreeName(ctx context.Context, nodes *kvstore.Bucket, node string) error {
	if _, err := nodes.Get(ctx, memberKey(node)); !errors.Is(err, kvstore.ErrNotFound) {
		if err == nil {
			err = fmt.Errorf("%s is a cluster member: to replace it, use spinifex cluster token --replace %s", node,
				node)
		}
		return err
	}
	if err := messaging.WithdrawKey(ctx, nodes, node); err != nil {
		return err
	}
	for _, key := range []string{DrainedKey(node), ObjectsKey(node), HostKey(node)} {
		if err := nodes.Delete(ctx, key); err != nil {
			return fmt.Errorf("cluster: forget %s: %w", node, err)
		}
	}
	return nil
}

// Registered reports whether the cloud has a node of that name. It has none after the node was renamed, taken out or
// forgotten, and a restored cloud has none of the original's nodes.
func Registered(ctx context.Context, nodes *kvstore.Bucket, node string) (bool, error) {
	for _, key := range []string{memberKey(node), HostKey(node), ObjectsKey(node)} {
		if _, err := nodes.Get(ctx, key); !errors.Is(err, kvstore.ErrNotFound) {
			return err == nil, err
		}
	}
	return false, nil
}

// FormerName returns the name under which the daemon with a node id last ran, or "" if that is node or it never ran.
// It relies on the record of the daemon's blobs, which takes the new name later in the start.
func FormerName(ctx context.Context, nodes *kvstore.Bucket, node, id string) (string, error) {
	for entry, err := range nodes.List(ctx, ObjectsPrefix) {
		if err != nil {
			return "", err
		}
		var daemon host
		if json.Unmarshal(entry.Value, &daemon) == nil && daemon.NodeID == id && daemon.Node != node {
			return daemon.Node, nil
		}
	}
	return "", nil
}
