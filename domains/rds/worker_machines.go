package rds

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// restartPause is the time between attempts to start a machine that has failed.
	restartPause = 15 * time.Second
	// growthPatience is how long a file system may stand still below the size of its volume.
	growthPatience = 5 * time.Second
)

// provider is the loop that keeps the servers' machines, volumes and network interfaces.
type provider struct {
	*worker
	done    map[string]provision
	growing map[string]growth
}

// growth is the size of a file system that is too small, and since when it has had it.
type growth struct {
	size  int64
	since time.Time
}

// stunted reports whether a file system needs a reboot to grow, as on a host without CAP_SYS_RESOURCE.
func (p *provider) stunted(d *database, name string) bool {
	seen := p.sightings()[name]
	if seen.Size == 0 || seen.provided != d.Serial || d.grown(seen) || value(seen.machine).Spec.Reboots == uint64(d.Storage) {
		delete(p.growing, name)
		return false
	}
	if p.growing[name].size != seen.Size {
		p.growing[name] = growth{seen.Size, time.Now()}
	}
	return time.Since(p.growing[name].since) > growthPatience
}

// provision is what a server was last provided with.
type provision struct {
	serial uint64
	runs   bool
	peers  []netip.Addr
	at     time.Time
}

func (p *provider) provide(ctx context.Context, now *records.Snapshot, d *database) (faults error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for _, s := range d.Servers {
		var err error
		if s.Retired {
			err = p.remove(ctx, s.Name)
		} else {
			err = p.keep(ctx, now, d, s)
		}
		p.sight(s.Name, func(seen *sighting) { seen.obstacle = err })
		faults = errors.Join(faults, err)
	}
	return faults
}

func machineSpec(release catalog.Release, className string) machinesapi.Spec {
	class := catalog.FindClass(className)
	return machinesapi.Spec{
		Owner: signingName, Driver: "container", Helper: true, Command: []string{machinesapi.HelperPath, supervisor.Command},
		Image:     machinesapi.Image{Reference: release.Image, Packages: release.Packages(), Suite: release.Suite()},
		Resources: machinesapi.Resources{MilliCPU: 1000 * class.VCPUs, Memory: class.Memory},
		Restart:   machinesapi.RestartAlways, StopTimeout: 2 * time.Minute,
	}
}

// packagesFor returns the packages of a new server. A standby or a replica gets those of its primary, so that an
// extension that works on one server works on all.
func (p *provider) packagesFor(ctx context.Context, now *records.Snapshot, d *database, s *server) ([]string, error) {
	source := cmp.Or(records.Find[database](now, d.Source), d)
	if primary := source.server(source.Primary); primary != nil && primary != s && primary.Release == s.Release {
		m, err := p.Machines.Get(ctx, p.account, primary.Name)
		if err == nil {
			return m.Spec.Image.Packages, nil
		}
		if !errors.Is(err, machinesapi.ErrNotFound) {
			return nil, err
		}
	}
	if !p.SuitesEnabled() { // a leader of an earlier release could not manage a machine with other packages
		return d.releaseOf(s).EnginePackages(), nil
	}
	return d.releaseOf(s).Packages(), nil
}

func (p *provider) keep(ctx context.Context, now *records.Snapshot, d *database, s *server) error {
	want, last := provision{serial: d.Serial, runs: d.runs(now), peers: []netip.Addr{}, at: time.Now()}, p.done[s.Name]
	for _, other := range d.related(now) {
		if other.Name != s.Name && other.Private.IsValid() {
			want.peers = append(want.peers, other.Private)
		}
	}
	stunted := p.stunted(d, s.Name)
	same := !stunted && want.serial == last.serial && want.runs == last.runs && slices.Equal(want.peers, last.peers)
	if same && (p.sightings()[s.Name].Serving || d.Status == stopped && !want.runs) {
		return nil
	}
	m, err := p.Machines.Get(ctx, p.account, s.Name)
	if err != nil && !errors.Is(err, machinesapi.ErrNotFound) {
		return err
	}
	p.sight(s.Name, func(seen *sighting) { seen.machine = m })
	revive := m != nil && want.runs && m.State.AtRest() && time.Since(last.at) > restartPause
	if same && !revive {
		return nil
	}
	nic, err := p.plug(ctx, d, s, want.peers)
	if err != nil {
		return err
	}
	spec := machineSpec(d.releaseOf(s), d.instanceOf(s).Class)
	if m != nil { // a machine's image cannot change, but an older node may have dropped its suite
		spec.Image.Packages = m.Spec.Image.Packages
		spec.Image.Suite = cmp.Or(m.Spec.Image.Suite, spec.Image.Suite)
	} else if spec.Image.Packages, err = p.packagesFor(ctx, now, d, s); err != nil {
		return err
	}
	spec.Name, spec.Revision, spec.Stopped, spec.Starts = s.Name, d.Serial, !want.runs, value(m).Spec.Starts
	spec.Placement = machinesapi.Placement{Strategy: machinesapi.Spread, Group: "rds-" + d.Lineage}
	spec.Ports = []machinesapi.Port{{Interface: nic.ID, Device: "eth0"}}
	spec.Volumes = []machinesapi.VolumeMount{{Name: s.Name, MountPoint: supervisor.Volume, Size: d.storageBytes()}}
	// The root disk is sparse. During a restore it has up to a day of the transaction log.
	if spec.ScratchSize = value(m).Spec.ScratchSize; m == nil && d.Seed != nil && d.Seed.Log.Next > 0 {
		spec.ScratchSize = min(8<<30+int64(d.Seed.Log.Next-d.Seed.Log.First)<<24, 4<<40)
	}
	resizing := m != nil && m.Spec.Resources != spec.Resources && !m.State.AtRest()
	if resizing {
		spec.Stopped, spec.Resources = true, m.Spec.Resources
	}
	if spec.Reboots = value(m).Spec.Reboots; stunted {
		spec.Reboots = uint64(d.Storage) // once for each size, whoever leads
	}
	if revive {
		spec.Starts++
	}
	if m, err = p.ensure(ctx, spec, nic); err != nil || resizing {
		return err
	}
	p.done[s.Name] = want
	p.sight(s.Name, func(seen *sighting) { seen.machine, seen.provided = m, d.Serial })
	return nil
}

func (p *provider) ensure(ctx context.Context, spec machinesapi.Spec, nic *ec2api.Interface) (*machinesapi.Machine, error) {
	volume := machinesapi.VolumeSpec{Name: spec.Name, Account: p.account, Service: signingName, Size: spec.Volumes[0].Size}
	if err := p.Storage.EnsureVolumes(ctx, volume); err != nil {
		return nil, err
	}
	m, err := p.Machines.Ensure(ctx, p.account, spec)
	if err == nil && m.Node != value(nic.Attachment).Host {
		err = p.Networks.Place(ctx, p.account, nic.ID, m.Node)
		fault.Point(ctx, faultStep)
	}
	return m, err
}

// plug provides a server's interface. Replication passes it whatever the security groups say.
func (p *provider) plug(ctx context.Context, d *database, s *server, peers []netip.Addr) (*ec2api.Interface, error) {
	id, public := s.Interface, d.instanceOf(s).Public
	if id == "" {
		nic, err := p.interfaces().Provide(ctx, p.account, ec2api.InterfaceSpec{
			Subnet: s.Subnet.ID, Groups: d.SecurityGroups, Description: "RDSNetworkInterface",
			Requester: signingName, Instance: s.Name, Public: &public,
		})
		if err != nil {
			return nil, err
		}
		id = nic.ID
	}
	nic, err := p.interfaces().Reconfigure(ctx, p.account, id,
		ec2api.InterfaceChange{Groups: d.SecurityGroups, Public: &public, Peers: peers})
	if err != nil {
		return nil, err
	}
	p.sight(s.Name, func(seen *sighting) { seen.port = port{id, nic.Addresses[0].Private, nic.Addresses[0].Public} })
	return nic, nil
}

func (p *provider) remove(ctx context.Context, name string) error {
	removed, err := p.removeServer(ctx, p.account, name)
	p.sight(name, func(seen *sighting) { *seen = sighting{removed: removed} })
	return err
}

// removeServer reports whether nothing is left of a server. Its address is freed only once its machine is gone.
func (s *Service) removeServer(ctx context.Context, account, name string) (bool, error) {
	m, err := s.Machines.Get(ctx, account, name)
	if err != nil && !errors.Is(err, machinesapi.ErrNotFound) {
		return false, err
	}
	if m != nil && m.State != machinesapi.Terminated {
		if err := s.Machines.Retire(ctx, account, name); err != nil || m.Spec.Force {
			return false, err
		}
		spec := m.Spec
		spec.Force = true
		_, err := s.Machines.Ensure(ctx, account, spec)
		return false, err
	}
	resources, err := s.Networks.Resources(ctx, account)
	if err != nil {
		return false, err
	}
	if nic := ec2api.PrimaryInterface(resources, name); nic != nil {
		err = s.interfaces().Withdraw(ctx, account, nic.ID)
	}
	err = errors.Join(err, s.Storage.DeleteVolume(ctx, name))
	return err == nil, err
}
