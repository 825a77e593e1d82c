package ceph

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// rotation is a replacement of all keys that has not finished. Its fields are in the order of its steps.
type rotation struct {
	// Next is set until the leader has given the keys to Ceph, and made them the cluster's.
	Next *nextKeys `json:"next,omitzero"`
	// Nodes have yet to replace the keys of their managers and OSDs. It is the first one's turn.
	Nodes []string `json:"nodes,omitzero"`
	// OldUser stays valid while attached volumes use it, because a running client cannot change its key.
	OldUser string `json:"old_user"`
}

// nextKeys are the future values of the cluster's fields of the same names.
type nextKeys struct {
	User             string `json:"user"`
	SealedClientKey  string `json:"sealed_client_key"`
	SealedAdminKey   string `json:"sealed_admin_key"`
	SealedMonitorKey string `json:"sealed_monitor_key"`
}

// useNextKeys makes the next keys the current ones, and begins the turns of the nodes.
func (c *cluster) useNextKeys() {
	next := c.Rotation.Next
	c.User = next.User
	c.SealedClientKey = next.SealedClientKey
	c.SealedAdminKey = next.SealedAdminKey
	c.SealedMonitorKey = next.SealedMonitorKey
	c.Rotations++
	c.Rotation = &rotation{Nodes: c.nodes(), OldUser: c.Rotation.OldUser}
}

// RotateRequest replaces Ceph's keys.
type RotateRequest struct {
	// AssumeUpgraded says that the hosts that run machines and cannot be queried have as new a Ceph as the others.
	AssumeUpgraded bool `json:"assume_upgraded,omitzero"`
}

// RotateCall begins a rotation unless one is under way. It returns a remark for the operator, or "".
func RotateCall() rpc.Method[RotateRequest, string] { return newCall[RotateRequest, string]("rotate") }

func (s *Service) serveRotate(ctx context.Context, _ string, request RotateRequest) (string, error) {
	record, err := s.readCluster(ctx)
	switch {
	case err != nil:
		return "", err
	case record == nil:
		return "", errNotManaged
	case !record.managed():
		return "", errors.New("the cloud uses an existing Ceph cluster: create a new user with that cluster's own " +
			"tools, and name it in ceph.user and ceph.key_file")
	case record.Rotation != nil:
		return "continuing the rotation that is under way", nil
	}
	kind, warning, err := s.chooseKeyType(ctx, record, request.AssumeUpgraded)
	if err != nil {
		return "", err
	}
	if err := s.awaitFormat(ctx, formats.CephLifecycle); err != nil {
		return "", err
	}
	if err := s.checkCanRotate(ctx, record, kind); err != nil {
		return "", err
	}
	next := &nextKeys{User: fmt.Sprint(clientName, "-", record.Rotations+1)}
	err = s.generateSealedKeys(ctx, record.FSID, kind, map[string]*string{
		next.User:    &next.SealedClientKey,
		adminName:    &next.SealedAdminKey,
		monitorsName: &next.SealedMonitorKey,
	})
	if err != nil {
		return "", err
	}
	_, _, err = s.clusters.Update(ctx, clusterKey, func(c *cluster) error {
		if c.FSID != record.FSID {
			return errDisabling
		}
		if c.Rotation == nil && c.Rotations == record.Rotations { // otherwise another command was faster
			c.Rotation = &rotation{Next: next, OldUser: c.User}
		}
		return nil
	})
	return warning, err
}

// chooseKeyType returns the best type that all nodes support, which is never worse than the current one.
func (s *Service) chooseKeyType(
	ctx context.Context, record *cluster, assumeUpgraded bool,
) (kind keyType, warning string, err error) {
	nodes, err := s.surveyNodes(ctx)
	if err != nil {
		return 0, "", err
	}
	err = nodes.check(func(name string, node surveyedNode) error {
		switch {
		case node.outdated:
			return errOutdated
		case record.runsOn(name) && !node.responded:
			return errors.New("its daemon does not respond: start it, or remove the node")
		}
		return nil
	})
	if err != nil {
		return 0, "", err
	}
	current, err := s.keyTypeOf(record)
	kind, warning = nodes.commonKeyType(record, assumeUpgraded)
	if kind < current {
		return current, "", err
	}
	return kind, warning, err
}

// checkCanRotate returns an error unless Ceph can bear the restarts, and its running monitors accept the type.
func (s *Service) checkCanRotate(ctx context.Context, record *cluster, kind keyType) error {
	state, err := cephapi.ReadState(ctx, s.bucket)
	if err != nil {
		return err
	}
	if !state.Enabled {
		return errors.New("the pool is still being created: see spinifex ceph status")
	}
	ceph := &client{}
	defer ceph.close()
	seen, err := s.observeWith(ctx, ceph, record)
	if err != nil {
		return err
	}
	if !isSettled(record, seen) {
		return errors.New("all monitors and disks must be up, with all copies current: see spinifex ceph status")
	}
	if kind == keyAES {
		return nil
	}
	var dump struct {
		Allowed  []struct{ Value keyType } `json:"auth_allowed_ciphers"`
		Features struct{ Persistent []string }
	}
	if err := ceph.query(ctx, "mon dump", &dump); err != nil {
		return err
	}
	if !slices.Contains(dump.Features.Persistent, "cephx_auth_"+kind.String()) {
		return errors.New("a monitor still runs the Ceph from before the upgrade: restart the nodes, one at a time")
	}
	if !slices.Contains(dump.Allowed, struct{ Value keyType }{kind}) {
		return fmt.Errorf("the monitors do not accept %s keys: run ceph mon set auth_allowed_ciphers %s,%[1]s",
			kind, keyAES)
	}
	return nil
}

// isSettled reports whether all monitors and all disks that hold data are up, and no copy is missing.
func isSettled(record *cluster, seen *report) bool {
	return len(seen.Quorum) == len(seen.Monitors) && seen.Manager &&
		seen.Groups.AllActive() && seen.Groups.Degraded == 0 &&
		!slices.ContainsFunc(downElsewhere(record, seen, nil), seen.holdsData)
}

// RotationStatus describes a rotation of the keys that has not finished.
type RotationStatus struct {
	// Nodes still run daemons with old keys.
	Nodes []string `json:"nodes,omitzero"`
	// OldKeyHolders are the attached volumes that keep their old key valid. They are listed once no Nodes are left.
	OldKeyHolders []string `json:"old_key_holders,omitzero"`
}

func newRotationStatus(record *cluster, seen *report) *RotationStatus {
	switch r := record.Rotation; {
	case r == nil:
		return nil
	case r.Next != nil:
		return &RotationStatus{Nodes: record.nodes()}
	case len(r.Nodes) > 0:
		return &RotationStatus{Nodes: r.Nodes}
	}
	return &RotationStatus{OldKeyHolders: seen.OldKeyHolders}
}
