package ceph

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// CallTimeout bounds an operator's request.
	CallTimeout = 3 * time.Minute
	// formatWait allows for a cluster that has just formed or been upgraded to enable its formats.
	formatWait     = time.Minute
	inspectTimeout = 20 * time.Second
	// nodePlaceholder in a path stands for the node's name.
	nodePlaceholder = "{node}"
	// nearFullRatio is mon_osd_nearfull_ratio.
	nearFullRatio = 0.8
)

var errNotManaged = errors.New("the cloud runs no Ceph cluster: see spinifex ceph enable")

// AddRequest adds disks. A disk without a node is added on every node.
type AddRequest struct {
	Disks []DiskSpec `json:"disks"`
	// Create allows creating the cluster.
	Create bool `json:"create,omitzero"`
}

// AddCall checks all disks, then records them, and returns them with their nodes. It is safe to repeat.
func AddCall() rpc.Method[AddRequest, []DiskSpec] { return newCall[AddRequest, []DiskSpec]("add") }

// RemoveCall begins the removal of a disk. It is safe to repeat while the removal lasts.
func RemoveCall() rpc.Method[DiskSpec, bool] { return newCall[DiskSpec, bool]("remove") }

// StatusCall returns the Status.
func StatusCall() rpc.Method[rpc.None, Status] { return newCall[rpc.None, Status]("status") }

// LeaveCall returns why volumes would be lost or unavailable without a node, or "".
func LeaveCall() rpc.Method[string, string] { return newCall[string, string]("leave") }

// inspectCall checks that a node can use the disks, and returns its address.
func inspectCall() rpc.Method[[]DiskSpec, netip.Addr] {
	return newCall[[]DiskSpec, netip.Addr]("inspect")
}

func newCall[In, Out any](name string) rpc.Method[In, Out] {
	return rpc.Method[In, Out]{
		Subject:  "spinifex.ceph." + name,
		Route:    rpc.ToNode,
		Request:  rpc.JSON[In]{},
		Response: rpc.Envelope[Out]{Field: "result"},
		Parallel: 4,
		Timeout:  CallTimeout,
	}
}

func (s *Service) checkFormat(format formats.Feature) error {
	if !s.host.FormatEnabled(format) {
		return fmt.Errorf("the storage format %s is not enabled yet: upgrade and start all nodes", format)
	}
	return nil
}

func (s *Service) awaitFormat(ctx context.Context, format formats.Feature) error {
	ctx, cancel := context.WithTimeout(ctx, formatWait)
	defer cancel()
	for s.checkFormat(format) != nil && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	return s.checkFormat(format)
}

func (s *Service) serveInspect(ctx context.Context, _ string, specs []DiskSpec) (netip.Addr, error) {
	address, err := s.address()
	if err != nil {
		return address, err
	}
	if len(s.host.Config.Ceph.Monitors) > 0 {
		return address, errors.New("its setting ceph.monitors names an existing cluster")
	}
	if err := checkPackages(); err != nil {
		return address, err
	}
	record, err := s.readCluster(ctx)
	if err != nil {
		return address, err
	}
	if record.managed() {
		if err := s.checkKeyType(ctx, record); err != nil {
			return address, err
		}
	}
	if dir := s.deps.Children.dir; record == nil && exists(string(dir)) {
		return address, fmt.Errorf("%s belongs to another Ceph cluster: stop the node and move it away", dir)
	}
	if record == nil || record.monitorOn(s.host.RPC.Node) == nil {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", monitor{Address: address}.endpoint())
		if err != nil {
			return address, fmt.Errorf("the port of Ceph's monitor is unavailable: %w", err)
		}
		_ = listener.Close() // it was only a test
	}
	return address, checkBlank(ctx, specs...)
}

// expandDisks validates the disks of a request, and gives each a node.
func expandDisks(specs []DiskSpec, nodes []Node) ([]DiskSpec, error) {
	var names []string
	for _, node := range nodes {
		names = append(names, node.Name)
	}
	var all []DiskSpec
	for _, spec := range specs {
		targets := []string{spec.Node}
		switch {
		case !filepath.IsAbs(spec.Path):
			return nil, fmt.Errorf("%q is not an absolute path", spec.Path)
		case spec.FileSize != 0 && spec.FileSize < minDiskSize:
			return nil, fmt.Errorf("%s: a file must have at least 1G", spec.Path)
		case spec.Node == "":
			targets = names
		case !slices.Contains(names, spec.Node):
			return nil, fmt.Errorf("the cloud has no node %q; its nodes are: %s", spec.Node, strings.Join(names, ", "))
		}
		for _, node := range targets {
			path := filepath.Clean(strings.ReplaceAll(spec.Path, nodePlaceholder, node))
			if slices.ContainsFunc(all, func(other DiskSpec) bool { return other.Node == node && other.Path == path }) {
				return nil, fmt.Errorf("%s on %s is named twice", path, node)
			}
			all = append(all, DiskSpec{Node: node, Path: path, FileSize: spec.FileSize})
		}
	}
	return all, nil
}

func (s *Service) serveAdd(ctx context.Context, _ string, request AddRequest) ([]DiskSpec, error) {
	record, err := s.readCluster(ctx)
	switch {
	case err != nil:
		return nil, err
	case record == nil && !request.Create:
		return nil, errNotManaged
	case record != nil && !record.managed():
		return nil, errors.New("the cloud uses an existing Ceph cluster: add disks with that cluster's own tools")
	}
	nodes, err := s.deps.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	specs, err := expandDisks(request.Disks, nodes)
	if err != nil {
		return nil, err
	}
	fresh := map[string][]DiskSpec{}
	for _, spec := range specs {
		if record == nil || record.diskAt(spec.Node, spec.Path) == nil {
			fresh[spec.Node] = append(fresh[spec.Node], spec)
		}
	}
	if record == nil && len(fresh) < copies {
		return nil, fmt.Errorf("replication needs disks on at least %d nodes, not %d", copies, len(fresh))
	}
	if err := s.awaitFormat(ctx, formats.ReplicatedVolumes); err != nil {
		return nil, err
	}
	if record == nil {
		return specs, s.createCluster(ctx, specs, fresh)
	}
	addresses, err := s.inspectNodes(ctx, fresh)
	if err != nil {
		return nil, err
	}
	closed, err := s.isClosed(ctx, record)
	if err != nil {
		return nil, err
	}
	if closed {
		return nil, errDisabling
	}
	_, _, err = s.clusters.Update(ctx, clusterKey, func(c *cluster) error { return c.addDisks(specs, addresses) })
	return specs, err
}

// inspectNodes returns the addresses of the nodes, or all their objections.
func (s *Service) inspectNodes(ctx context.Context, disks map[string][]DiskSpec) (map[string]netip.Addr, error) {
	addresses := map[string]netip.Addr{}
	var failures error
	for _, node := range slices.Sorted(maps.Keys(disks)) {
		callCtx, cancel := context.WithTimeout(ctx, inspectTimeout)
		address, err := inspectCall().CallNode(callCtx, s.host.RPC, node, disks[node])
		cancel()
		if errors.Is(err, messaging.ErrNoResponders) || errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("its daemon does not respond")
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", node, err))
		}
		addresses[node] = address
	}
	return addresses, failures
}

// addDisks adds the disks that are new, and cancels the removal of the others.
func (c *cluster) addDisks(specs []DiskSpec, addresses map[string]netip.Addr) error {
	if c.Addresses == nil {
		c.Addresses = map[string]netip.Addr{}
	}
	for _, node := range slices.Sorted(maps.Keys(addresses)) {
		for other, taken := range c.Addresses {
			if other != node && taken == addresses[node] {
				return fmt.Errorf("%s and %s both have the address %s: set ceph.address", other, node, taken)
			}
		}
		c.Addresses[node] = addresses[node]
	}
	for _, spec := range specs {
		switch old := c.diskAt(spec.Node, spec.Path); {
		case old == nil:
			c.addDisk(spec)
		case old.FileSize != spec.FileSize:
			return fmt.Errorf("%s already uses %s with another size: add another file instead", spec.Node, spec.Path)
		default:
			old.Removing = false
		}
	}
	return nil
}

// createCluster checks all nodes, including those without a disk, and then records a new cluster.
func (s *Service) createCluster(ctx context.Context, specs []DiskSpec, byNode map[string][]DiskSpec) error {
	nodes, err := s.surveyNodes(ctx)
	if err != nil {
		return err
	}
	addresses, err := s.inspectNodes(ctx, byNode)
	if err := errors.Join(err, nodes.checkEnable(slices.Collect(maps.Keys(byNode)))); err != nil {
		return err
	}
	record := &cluster{FSID: uuid.NewV4().String(), Pool: poolName, User: clientName}
	if record.Generation, err = s.deps.Machines.ClosedPools(ctx); err != nil {
		return err
	}
	if err := record.addDisks(specs, addresses); err != nil {
		return err
	}
	zones, err := machinesapi.ReadZones(ctx, s.host.Bucket(machinesapi.Bucket))
	if err != nil {
		return err
	}
	for range copies {
		record.addMonitor(record.nextMonitorNode(record.storageNodes(), zones), true)
	}
	kind, _ := nodes.commonKeyType(record, false) // KeyWarningCall reports a weak type
	err = s.generateSealedKeys(ctx, record.FSID, kind, map[string]*string{
		clientName:   &record.SealedClientKey,
		adminName:    &record.SealedAdminKey,
		monitorsName: &record.SealedMonitorKey,
	})
	if err != nil {
		return err
	}
	_, err = s.clusters.Create(ctx, clusterKey, record)
	if errors.Is(err, kvstore.ErrConflict) {
		return errors.New("another command has just enabled Ceph: see spinifex ceph status")
	}
	return err
}

func (s *Service) serveRemove(ctx context.Context, _ string, spec DiskSpec) (bool, error) {
	record, err := s.readCluster(ctx)
	if err != nil {
		return false, err
	}
	if !record.managed() {
		return false, errNotManaged
	}
	ceph := &client{}
	defer ceph.close()
	seen, err := s.observeWith(ctx, ceph, record)
	if err != nil {
		return false, err
	}
	zones, err := machinesapi.ReadZones(ctx, s.host.Bucket(machinesapi.Bucket))
	if err != nil {
		return false, err
	}
	_, _, err = s.clusters.Update(ctx, clusterKey, func(c *cluster) error { return c.removeDisk(spec, seen, zones) })
	return err == nil, err
}

// removeDisk marks a disk for removal, unless it works and the others cannot take its data.
func (c *cluster) removeDisk(spec DiskSpec, seen *report, zones map[string]string) error {
	d := c.diskAt(spec.Node, filepath.Clean(spec.Path))
	if d == nil {
		return fmt.Errorf("%s has no disk %s: see spinifex ceph status", spec.Node, spec.Path)
	}
	begun := d.Removing
	d.Removing = true
	if begun || !seen.OSDs[d.OSD].Up || seen.Pool == nil {
		return nil
	}
	_, buckets := failureDomains(c.storageNodes(), zones)
	if len(buckets) < copies {
		return fmt.Errorf("fewer than %d nodes would have a disk: add another disk first", copies)
	}
	room := map[string]float64{}
	for _, other := range c.Disks {
		if o := seen.OSDs[other.OSD]; !other.Removing && o.Up {
			room[buckets[other.Node]] += o.Weight * weightUnit * nearFullRatio
		}
	}
	// A failure domain holds at most one copy of the data.
	stored := float64(max(seen.Pool.Stored, 1))
	var fits float64
	for _, bytes := range room {
		fits += min(bytes, stored)
	}
	if fits < copies*stored {
		return errors.New("the other running disks have no room for its data: add another disk first")
	}
	return nil
}

func (s *Service) serveLeave(ctx context.Context, _ string, node string) (string, error) {
	record, err := s.readCluster(ctx)
	if !record.managed() || !record.runsOn(node) {
		return "", err
	}
	// A pool that never accepted a write has no data, and its monitors may never respond.
	if state, err := cephapi.ReadState(ctx, s.bucket); err != nil || !state.Enabled {
		return "", err
	}
	ceph := &client{}
	defer ceph.close()
	seen, err := s.observeWith(ctx, ceph, record)
	if err != nil {
		return "", err
	}
	return stopBlocker(ctx, ceph, record, seen, []string{node}), nil
}

// observeWith inspects Ceph through a client that the caller closes.
func (s *Service) observeWith(ctx context.Context, ceph *client, record *cluster) (*report, error) {
	access, err := s.adminAccess(record)
	if err != nil {
		return nil, err
	}
	ceph.use(access)
	return observe(ctx, ceph, record)
}
