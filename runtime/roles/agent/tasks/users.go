package tasks

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/container/runc"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

// The host IDs of tasks: the end of the range that systemd sets aside for containers, above the IDs of instances.
const (
	firstHostID = 0x6000_0000
	idsPerTask  = runc.LowIDs + runc.MaxHighIDs
	idRanges    = 0x1000_0000 / idsPerTask
)

// needsHostUsers reports whether a task uses something that does not work in a user namespace. Placement gives such a
// task only to a node that lists its account in machines.task_host_accounts.
func needsHostUsers(t *machinesapi.Task) bool {
	hostPath := func(v machinesapi.TaskVolume) bool { return v.HostPath != "" }
	if t.Network == machinesapi.NetworkHost || slices.ContainsFunc(t.Volumes, hostPath) {
		return true
	}
	ordinary := strings.Fields(container.DefaultCapabilities + " SYS_PTRACE")
	powerful := func(capability string) bool { return !slices.Contains(ordinary, capability) }
	return slices.ContainsFunc(t.Containers, func(c machinesapi.Container) bool {
		return c.Privileged || len(c.Devices) > 0 || slices.ContainsFunc(c.CapAdd, powerful)
	})
}

// probeUsers returns why tasks cannot have user namespaces on this host, and what the operator can do. Once the host
// has proven that they can, the node requires them, so that a later failure does not run tasks as the host's root.
func (d *Driver) probeUsers(probe func(dir string, hostID int) (proven bool, err error)) error {
	proven, err := probe(d.dir, firstHostID)
	if err != nil {
		return fmt.Errorf("%w. User namespaces need Linux 5.19, a data directory on ext4, xfs or btrfs, and the "+
			"host IDs from %d", err, firstHostID)
	}
	if proven && !d.usersRequired {
		d.usersRequired = true
		if err := privatefile.Write(filepath.Join(d.dir, requireUsersFile), nil); err != nil {
			d.log.Warn("cannot record that tasks require user namespaces; the next start tries again", "error", err)
		}
	}
	return nil
}

// requireUsersFile is created with the driver's directory, and by each successful probe. The operator of a host that
// fails the probe opts out by deleting it.
const requireUsersFile = "require-user-namespaces"

// requiresUsers reports whether the node refuses tasks that it cannot give a user namespace. It must run before the
// directory of tasks is created, by which it recognizes a node that has been started before.
func requiresUsers(dir string) (bool, error) {
	marker := filepath.Join(dir, requireUsersFile)
	if _, err := os.Stat(filepath.Join(dir, "tasks")); errors.Is(err, fs.ErrNotExist) {
		return true, privatefile.Write(marker, nil)
	}
	_, err := os.Stat(marker)
	return !errors.Is(err, fs.ErrNotExist), nil
}

// CheckUsers returns why the host cannot give tasks user namespaces, if it cannot. Tasks then run without one, and if
// the node requires them, Launch accepts only the tasks of hostAccounts. It must come before the first Launch.
func (d *Driver) CheckUsers(hostAccounts []string) (required bool, fault error) {
	d.hostAccounts = hostAccounts
	return d.usersRequired, d.usersFault
}

// hostIDFor returns the first host ID of a new task, or 0 if it gets no user namespace.
func (d *Driver) hostIDFor(r *machinesapi.Record) (int, error) {
	switch {
	case needsHostUsers(r.Spec.Task):
		return 0, nil
	case d.usersFault == nil:
		return d.freeHostID(r.Spec.Name)
	case !d.usersRequired, slices.Contains(d.hostAccounts, "*"), slices.Contains(d.hostAccounts, r.Account):
		return 0, nil
	}
	return 0, d.usersFault
}

// freeHostID returns the start of a range that no task has. The search starts at a hash, so that several clouds on
// one host rarely pick the same.
func (d *Driver) freeHostID(name string) (int, error) {
	taken := map[int]bool{}
	for _, t := range d.all() {
		taken[t.HostID] = true
	}
	start := int(crc32.ChecksumIEEE([]byte(d.dir+name)) % idRanges)
	for i := range idRanges {
		if id := firstHostID + (start+i)%idRanges*idsPerTask; !taken[id] {
			return id, nil
		}
	}
	return 0, fmt.Errorf("this node is at its limit of %d tasks", idRanges)
}

// createUsers creates the task's user namespace, unless it has none or a running container has given it back.
func (s *supervisor) createUsers(ctx context.Context) error {
	if s.HostID == 0 || s.users != nil {
		return nil
	}
	var users []string
	for _, c := range s.spec.Containers {
		users = append(users, c.User)
	}
	high, err := s.runtime.FindHighIDs(ctx, s.snapshot().Images, users)
	if err != nil {
		return err
	}
	s.users, err = sandbox.NewUsers(high.Mapping(s.HostID), s.namespaceCreator())
	return err
}

// namespaceCreator is the task's own root, so that tasks do not use up the inotify instances of the host's. But on a
// host that withholds CAP_SYS_RESOURCE, runc can set ulimits only in a namespace that the host's root has created.
func (t *task) namespaceCreator() int {
	hasUlimits := func(c machinesapi.Container) bool { return len(c.Ulimits) > 0 }
	capable, _ := unix.PrctlRetInt(unix.PR_CAPBSET_READ, unix.CAP_SYS_RESOURCE, 0, 0, 0)
	if capable != 1 && slices.ContainsFunc(t.spec.Containers, hasUlimits) {
		return 0
	}
	return t.HostID
}

// newNetwork creates a network namespace that the task's user namespace owns. Linux hides some sysctls in those, such
// as net.core.somaxconn in 6.1. A task that sets one gets a network namespace that the host owns instead.
func (s *supervisor) newNetwork() (*sandbox.Namespace, error) {
	network, err := s.users.New(sandbox.Network)
	if err != nil || s.users == nil || s.hasSysctls(network) {
		return network, err
	}
	network.Close()
	if network, err = sandbox.New(sandbox.Network); err != nil {
		return nil, err
	}
	// These stand in for CAP_NET_BIND_SERVICE and CAP_NET_RAW, which do not count there.
	for name, value := range map[string]string{
		"net.ipv4.ip_unprivileged_port_start": "0",
		pingGroups:                            fmt.Sprint(0, sandbox.ReservedID),
	} {
		if err := s.setSysctl(network, name, value); err != nil {
			network.Close()
			return nil, err
		}
	}
	return network, nil
}

func (s *supervisor) hasSysctls(network *sandbox.Namespace) bool {
	for _, c := range s.spec.Containers {
		for name := range c.Sysctls {
			ofInterface := strings.Contains(name, "eth0.") // it is not plugged in yet
			if isNetworkSysctl(name) && !ofInterface && !network.HasSysctl(name) {
				return false
			}
		}
	}
	return true
}

func isNetworkSysctl(name string) bool { return strings.HasPrefix(name, "net.") }

const pingGroups = "net.ipv4.ping_group_range"

func (s *supervisor) setSysctl(namespace *sandbox.Namespace, name, value string) error {
	var low, high int
	if n, _ := fmt.Sscan(value, &low, &high); name == pingGroups && n == 2 { // the kernel takes the writer's group IDs
		value = fmt.Sprint(s.HostID+min(low, runc.LowIDs), s.HostID+min(high, idsPerTask-1))
	}
	if err := s.users.SetSysctl(namespace, name, value); err != nil {
		return fmt.Errorf("set the system control %s: %w", name, err)
	}
	return nil
}

// startMember starts a container in the task's namespaces.
func (s *supervisor) startMember(ctx context.Context, i int, m runc.Membership) error {
	if s.HostID == 0 {
		return s.runtime.StartMember(ctx, s.id(i), m)
	}
	if s.users == nil || s.network == nil { // never fall back to the host's
		return fmt.Errorf("the namespaces of task %s could not be restored", s.name)
	}
	owned, err := s.users.Owns(s.network)
	if err != nil {
		return err
	}
	m.Users = s.users
	m.ForeignNetwork = !owned
	// The agent sets the sysctls, because older kernels do not let the root of a user namespace write them all.
	sysctls, ipc := s.spec.Containers[i].Sysctls, s.ipc
	for _, name := range slices.Sorted(maps.Keys(sysctls)) {
		namespace := s.network
		if !isNetworkSysctl(name) {
			if ipc == nil {
				if ipc, err = s.users.New(sandbox.IPC); err != nil {
					return err
				}
				defer ipc.Close()
			}
			namespace = ipc
		}
		if err := s.setSysctl(namespace, name, sysctls[name]); err != nil {
			return err
		}
	}
	m.IPC = ipc.Path()
	return s.runtime.StartMember(ctx, s.id(i), m)
}
