package eks

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/eks/storage"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// startLimit is how long a drain waits for a replacement to become ready. It is below replaceAfter, or a control plane
// that never starts would always look new.
const startLimit = 4 * time.Minute

// drainReport finds what clusters have on one drained host.
type drainReport struct {
	service  *Service
	host     string
	machines map[string]*machinesapi.Machine
	// mountedBy has the machine that each volume is attached to, or is to be.
	mountedBy map[string]string
	remaining []domainapi.Remaining
}

// drainStatus is the State and Detail of a domainapi.Remaining.
type drainStatus struct {
	state  domainapi.DrainState
	detail string
}

func moving(detail string) drainStatus { return drainStatus{domainapi.DrainMoving, detail} }

func stays(detail string) drainStatus { return drainStatus{domainapi.DrainStays, detail} }

// reportDrain implements domainapi.DrainReporter.
func (s *Service) reportDrain(ctx context.Context, host string) ([]domainapi.Remaining, error) {
	machines, err := s.fleet().List(ctx)
	if err != nil {
		return nil, err
	}
	accounts, err := s.readAll(ctx)
	if err != nil {
		return nil, err
	}
	disks, err := s.Storage.Disks(ctx)
	if err != nil {
		return nil, err
	}
	d := &drainReport{service: s, host: host, machines: machines, mountedBy: map[string]string{}}
	for _, account := range accounts {
		for c := range records.Each[cluster](account) {
			if err := d.addCluster(ctx, view{account, c}); err != nil {
				return nil, err
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(disks.Volumes)) {
		d.addVolume(disks.Volumes[name])
	}
	return d.remaining, nil
}

// onHost returns a machine if it has processes on the host, else nil.
func (d *drainReport) onHost(name string) *machinesapi.Machine {
	if m := d.machines[name]; m != nil && m.Node == d.host && !m.State.AtRest() {
		return m
	}
	return nil
}

// addMachine reports a machine if it is on the host. It calls status only for one that the reconciler has to move, with
// the reason why no other host has room for it, if any.
func (d *drainReport) addMachine(ctx context.Context, c *cluster, item domainapi.Remaining,
	status func(noRoom error) drainStatus) error {
	m := d.onHost(item.Machine)
	if m == nil {
		return nil
	}
	var found drainStatus
	switch {
	case m.Unreachable:
		found = stays("its host is unreachable")
	case m.State == machinesapi.ShuttingDown:
		found = moving("it is shutting down")
	case c.Status == deleting:
		found = moving("its cluster is being deleted")
	case c.Status != creating && !c.serving():
		found = stays("its cluster has failed; delete the cluster")
	default:
		err := d.service.roomToReplace(ctx, m, 1)
		if err != nil && !errors.Is(err, machinesapi.ErrNoCapacity) {
			return err
		}
		found = status(err)
	}
	item.Account = c.Account
	item.State, item.Detail = found.state, found.detail
	d.remaining = append(d.remaining, item)
	return nil
}

func (d *drainReport) addCluster(ctx context.Context, v view) error {
	c := v.cluster
	for _, p := range c.Planes {
		for _, machine := range []string{p.Machine, p.Retired} {
			item := domainapi.Remaining{Kind: "Kubernetes control plane", ID: c.Name, Machine: machine}
			err := d.addMachine(ctx, c, item, func(noRoom error) drainStatus { return d.planeStatus(c, p, noRoom) })
			if err != nil {
				return err
			}
		}
	}
	for _, n := range within[node](v.Snapshot, c.ID) {
		item := domainapi.Remaining{Kind: "Kubernetes node", ID: c.Name + "/" + cmp.Or(n.Name, n.ID), Machine: n.ID}
		if n.Pod != "" {
			item.Kind = "Fargate pod"
		}
		err := d.addMachine(ctx, c, item, func(noRoom error) drainStatus { return v.nodeDrainStatus(n, noRoom) })
		if err != nil {
			return err
		}
		for _, mount := range n.Volumes {
			if !n.doomed() {
				d.mountedBy[mount.Name] = n.ID
			}
		}
	}
	return nil
}

func (d *drainReport) planeStatus(c *cluster, p plane, noRoom error) drainStatus {
	if !p.Leaving.IsZero() {
		return moving("clients are being sent to the other control planes")
	}
	obstacle := d.planeObstacle(c, noRoom)
	if obstacle == "" {
		return moving("waiting for its replacement to be ready")
	}
	servesElsewhere := func(other plane) bool { return other.Ready && d.onHost(other.Machine) == nil }
	if slices.ContainsFunc(c.staying(), servesElsewhere) {
		return drainStatus{domainapi.DrainRedundant, "another control plane serves the API; " + obstacle}
	}
	return stays(obstacle)
}

// planeObstacle returns why the cluster's control planes cannot leave the host, or "" if they can.
func (d *drainReport) planeObstacle(c *cluster, noRoom error) string {
	if noRoom != nil && len(c.Planes) <= c.Replicas {
		return "no other host has room: " + noRoom.Error()
	}
	for _, p := range c.Planes {
		if p.Ready || !p.Leaving.IsZero() || d.onHost(p.Machine) != nil || len(c.Issues) == 0 {
			continue
		}
		if m := d.machines[p.Machine]; m == nil && p.Retired == "" || m != nil && time.Since(m.Created) > startLimit {
			return "control plane " + p.Machine + " is not ready: " + describeIssues(c.Issues)
		}
	}
	return ""
}

func (v view) nodeDrainStatus(n *node, noRoom error) drainStatus {
	evicting := func(n *node) bool { return !n.Draining.IsZero() && time.Since(n.Draining) < hostDrainLimit+settling }
	starting := func(n *node) bool { return n.Status == creating && time.Since(n.Created) < startLimit }
	others := filtered(within[node](v.Snapshot, v.cluster.ID), func(other *node) bool {
		return other.Group == n.Group && other.ID != n.ID
	})
	staying := filtered(others, func(other *node) bool { return !other.doomed() && other.Draining.IsZero() })
	g := records.Find[nodegroup](v.Snapshot, n.Group) // nil for Fargate
	switch {
	case n.doomed():
		return moving("it is shutting down")
	case evicting(n):
		return moving("its pods are being evicted")
	case slices.ContainsFunc(others, evicting):
		return moving("waiting for the pods of another node to be evicted")
	case g != nil && slices.ContainsFunc(staying, starting):
		return moving("waiting for its replacement to be ready")
	case !v.cluster.answers():
		return stays("its cluster has no ready API server")
	case g != nil && g.doomed():
		return moving("its node group is being deleted")
	case noRoom != nil && (g == nil || len(staying) < int(g.Desired)):
		return stays("no other host has room: " + noRoom.Error())
	case g != nil && (len(g.Issues) > 0 || g.Status == createFailed):
		return stays("node group " + g.Name + " is " + g.Status + ": " + describeIssues(g.Issues))
	}
	return moving("waiting for its turn")
}

// addVolume reports a local volume on the host, unless a node there has it and is reported in its place.
func (d *drainReport) addVolume(v *machinesapi.Volume) {
	machine := d.mountedBy[v.Name]
	if storage.ClusterOf(v) == "" || v.Node != d.host || v.Replicated || d.onHost(machine) != nil {
		return
	}
	status := moving("it is being copied to the host of its pod")
	switch {
	case v.Moving:
	case machine == "" && d.onHost(v.Holder) != nil:
		status = moving("it is being detached")
	case machine == "":
		status = stays("it is not replicated, and moves only when a pod on another host uses it")
	case v.Fault != "":
		status = stays(v.Fault)
	}
	d.remaining = append(d.remaining, domainapi.Remaining{
		Kind: "Kubernetes volume", ID: v.Name, Account: v.Account, State: status.state, Detail: status.detail,
	})
}

func describeIssues(issues []issue) string {
	return strings.Join(mapped(issues, func(i issue) string { return i.Message }), "; ")
}
