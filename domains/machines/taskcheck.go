package machines

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	maxTaskName     = 56 // leaves room for the suffix of its containers
	maxPortMappings = 100

	ulimitNames = "core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack"
)

var (
	partName = regexp.MustCompile(`^[\w-]+$`)
	hostName = regexp.MustCompile(`^[\w.-]+$`)
	// Only these belong to a container's own namespaces.
	sysctlName = regexp.MustCompile(
		`^(kernel\.(msgmax|msgmnb|msgmni|sem|shmall|shmmax|shmmni|shm_rmid_forced)|(fs\.mqueue|net)(\.[\w-]+)+)$`)
	// An option such as bind would make a tmpfs another kind of mount.
	tmpfsOption = regexp.MustCompile(
		`^(defaults|r[ow]|(a|dir)?sync|(no)?(suid|dev|exec|(dir|rel|strict)?atime)|(mode|uid|gid|nr_inodes)=\w+)$`)
)

// checkTask is checkSpec for a task.
func checkTask(s machinesapi.Spec) error {
	t := s.Task
	ports, known := map[machinesapi.NetworkMode][2]int{ // the least and the most
		machinesapi.NetworkVPC: {1, 1}, machinesapi.NetworkBridge: {0, 1}, machinesapi.NetworkHost: {}, machinesapi.NetworkNone: {},
	}[t.Network]
	switch {
	case s.Driver != "" || !sameImage(s.Image, machinesapi.Image{}) || s.Probe != nil || s.Placement.Relocate || s.Helper ||
		len(s.Command)+len(s.Env)+len(s.Files)+len(s.Volumes) > 0 || s.Restart == machinesapi.RestartAlways:
		return errors.New(
			"a task cannot have a driver, image, command, env, files, volumes, probe, helper, restart or relocation")
	case s.Placement.Recover:
		return errors.New("a task runs once and cannot recover")
	case hasExtras(s):
		return errors.New("a task cannot have programs, nested containers or relays")
	case len(s.Name) > maxTaskName:
		return fmt.Errorf("expected a name of at most %d characters", maxTaskName)
	case !known || len(s.Ports) < ports[0] || len(s.Ports) > ports[1]:
		return fmt.Errorf("network %.80q: expected awsvpc with one interface, bridge with at most one, host or none",
			t.Network)
	case len(t.Containers) > machinesapi.MaxContainers || len(t.Volumes) > machinesapi.MaxMounts:
		return fmt.Errorf("expected at most %d containers and %d volumes", machinesapi.MaxContainers,
			machinesapi.MaxMounts)
	case !slices.ContainsFunc(t.Containers, func(c machinesapi.Container) bool { return c.Essential }):
		return errors.New("expected at least one essential container")
	case s.Resources.Memory < container.MinMemory:
		return fmt.Errorf("expected at least %d MiB of memory", container.MinMemory>>20)
	}
	volumes := map[string]machinesapi.TaskVolume{}
	for _, v := range t.Volumes {
		_, twice := volumes[v.Name]
		if twice || !partName.MatchString(v.Name) || v.HostPath != "" && (v.Shared || !path.IsAbs(v.HostPath)) {
			return fmt.Errorf(
				"volume %.80q: expected a unique name of letters, digits, - and _, and an absolute host path", v.Name)
		}
		volumes[v.Name] = v
	}
	mappings := 0
	for i, c := range t.Containers {
		if mappings += len(c.Ports); t.Network == machinesapi.NetworkBridge && mappings > maxPortMappings {
			return fmt.Errorf("expected at most %d published ports", maxPortMappings)
		}
		err := cmp.Or(checkContainer(t, i), checkLinux(&c), checkMounts(&c, volumes), checkAddresses(&c))
		if err != nil {
			return fmt.Errorf("container %.80q: %w", c.Name, err)
		}
	}
	// The rest is as for any machine.
	s.Image.Reference, s.Resources.Memory = t.Containers[0].Image, max(s.Resources.Memory, machine.MinMemory)
	return cmp.Or(checkOrder(t), checkSpec(s))
}

func checkContainer(t *machinesapi.Task, i int) error {
	c := &t.Containers[i]
	switch h := c.Health; {
	case !partName.MatchString(c.Name) || t.Index(c.Name) != i || c.Image == "":
		return errors.New("expected an image, and a unique name of letters, digits, - and _")
	case c.StartTimeout < 0 || c.StopTimeout < 0 || c.StopTimeout > maxStopTimeout:
		return fmt.Errorf("timeouts must not be negative, and the stop timeout is at most %v", maxStopTimeout)
	case c.Restart != nil && c.Restart.Period < minProbePeriod:
		return fmt.Errorf("expected a restart period of at least %v", minProbePeriod)
	case h != nil && (len(h.Command) < 2 || h.Command[0] != "CMD" && h.Command[0] != "CMD-SHELL"):
		return errors.New("expected a health check of CMD or CMD-SHELL and a command")
	case h != nil && (h.Interval != 0 && h.Interval < minProbePeriod || h.Timeout < 0 || h.Retries < 0):
		return fmt.Errorf("the health check needs an interval of at least %v and no negative values", minProbePeriod)
	}
	conditions := []string{machinesapi.OnStart, machinesapi.OnComplete, machinesapi.OnSuccess, machinesapi.OnHealthy}
	for _, d := range c.DependsOn {
		j := t.Index(d.Container)
		if j < 0 || !slices.Contains(conditions, d.Condition) {
			return fmt.Errorf("dependency %.80q: expected a container of the task and one of %v", d.Container,
				conditions)
		} else if d.Condition == machinesapi.OnHealthy && t.Containers[j].Health == nil {
			return fmt.Errorf("dependency %s has no health check", d.Container)
		}
	}
	if c.Logs != nil {
		if _, err := c.Logs.FirstLine(); err != nil {
			return fmt.Errorf("awslogs: %w", err)
		}
	}
	return machine.Boot{CPU: 1, Memory: machine.MinMemory, Hostname: c.Hostname, Env: c.Env}.Check()
}

func checkOrder(t *machinesapi.Task) error {
	started := map[string]bool{}
	waits := func(d machinesapi.Dependency) bool { return !started[d.Container] }
	for range t.Containers {
		for _, c := range t.Containers {
			if !slices.ContainsFunc(c.DependsOn, waits) {
				started[c.Name] = true
			}
		}
	}
	if len(started) < len(t.Containers) {
		return errors.New("the dependencies of the containers form a cycle")
	}
	return nil
}

func checkLinux(c *machinesapi.Container) error {
	for _, name := range slices.Concat(c.CapAdd, c.CapDrop) {
		if !listed("ALL "+container.AllCapabilities, name) {
			return fmt.Errorf("capability %.80q: expected a name such as NET_ADMIN, or ALL", name)
		}
	}
	for _, u := range c.Ulimits {
		if !listed(ulimitNames, u.Name) || uint64(u.Soft) > uint64(u.Hard) {
			return fmt.Errorf("ulimit %.80q: expected soft limit <= hard limit, and one of: %s", u.Name, ulimitNames)
		}
	}
	for name := range c.Sysctls {
		if !sysctlName.MatchString(name) {
			return fmt.Errorf("system control %.80q: must be in the network or IPC namespace", name)
		}
	}
	return nil
}

func listed(words, word string) bool { return slices.Contains(strings.Fields(words), word) }

func checkMounts(c *machinesapi.Container, volumes map[string]machinesapi.TaskVolume) error {
	if len(c.Mounts)+len(c.Tmpfs) > machinesapi.MaxMounts {
		return fmt.Errorf("expected at most %d mounts", machinesapi.MaxMounts)
	}
	for _, m := range c.Mounts {
		if v, ok := volumes[m.Volume]; !ok || v.HostPath == "" && !machinesapi.Mountable(m.Path) {
			return fmt.Errorf(
				"mount at %.80q: expected a volume of the task and an absolute path outside /proc, /sys and /dev",
				m.Path)
		}
	}
	for _, t := range c.Tmpfs {
		if !machinesapi.Mountable(t.Path) || t.Size <= 0 {
			return fmt.Errorf("tmpfs %.80q: expected a size and an absolute path outside /proc, /sys and /dev", t.Path)
		}
		for _, option := range t.Options {
			if !tmpfsOption.MatchString(option) {
				return fmt.Errorf(
					"tmpfs option %.80q: expected an option such as ro, exec, noatime, mode=1777 or uid=1000", option)
			}
		}
	}
	return nil
}

func checkAddresses(c *machinesapi.Container) error {
	for _, p := range c.Ports {
		if len(c.Ports) > maxPortMappings || p.Port < 1 || p.HostPort < 0 || max(p.Port, p.HostPort) > 65535 {
			return fmt.Errorf("expected at most %d port mappings, with ports from 1 to 65535", maxPortMappings)
		}
	}
	for _, text := range slices.AppendSeq(slices.Clone(c.DNSServers), maps.Values(c.ExtraHosts)) {
		if addr, err := netip.ParseAddr(text); err != nil || addr.Zone() != "" {
			return fmt.Errorf("%.80q: expected an IP address", text)
		}
	}
	for _, name := range slices.Concat(c.DNSSearch, slices.Collect(maps.Keys(c.ExtraHosts)), []string{c.Hostname}) {
		if name != "" && !hostName.MatchString(name) {
			return fmt.Errorf("%.80q: expected a host or domain name", name)
		}
	}
	return nil
}
