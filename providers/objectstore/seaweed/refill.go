package seaweed

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Refill copies each volume that only one server has to another, and returns how many it copied. The first member does
// that, and only while all servers answer: one that came back after its volumes were copied and written to would hold
// outdated replicas.
func (s *Server) Refill(ctx context.Context, c *Cluster) (int64, error) {
	if c.members[0].Addr != s.Addr {
		return 0, nil
	}
	if err := c.checkRegistered(ctx); err != nil {
		return 0, err
	}
	before, err := c.volumes(ctx)
	if err != nil {
		return 0, err
	}
	select { // a volume that is being created has one copy for a moment
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	case <-time.After(2 * time.Second):
	}
	var copied int64
	var errs []error
	for id, replicas := range before {
		if len(replicas) < copies {
			if replicas, err = s.copyVolume(ctx, c, id); errors.Is(err, objectstore.ErrUnavailable) {
				return copied, err
			}
			if errs = append(errs, err); err == nil {
				copied++
			}
		}
		for _, m := range replicas { // of every volume, in case a refill was interrupted
			if err := m.Node.SyncVolume(ctx, id); err != nil {
				return copied, err
			}
		}
	}
	return copied, errors.Join(errs...)
}

// copyVolume gives a volume its second copy and returns its servers. It does not use volume.fix.replication, which
// keeps running and would also copy the volumes of a node that restarts meanwhile.
func (s *Server) copyVolume(ctx context.Context, c *Cluster, id uint32) ([]Member, error) {
	volumes, err := c.volumes(ctx)
	if err != nil || len(volumes[id]) != 1 {
		return volumes[id], err
	}
	source, load := volumes[id][0], map[Member]int{}
	for _, replicas := range volumes {
		for _, m := range replicas {
			load[m]++
		}
	}
	targets := slices.DeleteFunc(slices.Clone(c.members), func(m Member) bool {
		return m == source || m.checkSpace(ctx, objectstore.Info{}, volumeMiB<<20) != nil
	})
	if len(targets) == 0 {
		return nil, fmt.Errorf("%w: no node has space for a copy of SeaweedFS volume %d", objectstore.ErrFull, id)
	}
	target := slices.MinFunc(targets, func(a, b Member) int { return load[a] - load[b] })
	script := fmt.Sprintf("lock\nvolume.copy -volumeId=%d -source=%s.%d -target=%s.%d\nunlock\n",
		id, source.volumeServer(), source.Addr.Port()+3, target.volumeServer(), target.Addr.Port()+3)
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute) // the shell waits for a master without end
	defer cancel()
	if err := s.weed(ctx, "shell", script, "-master="+c.MasterList()); err != nil {
		return nil, err
	}
	if volumes, err = c.volumes(ctx); err == nil && len(volumes[id]) < copies {
		err = fmt.Errorf("weed has not copied volume %d; log.level debug shows its output", id)
	}
	return volumes[id], err
}

// checkRegistered fails unless the leading master has heard from every volume server.
func (c *Cluster) checkRegistered(ctx context.Context) error {
	var status struct {
		Topology struct {
			DataCenters []struct {
				Racks []struct{ DataNodes []struct{} }
			}
		}
	}
	if err := c.askMaster(ctx, "/dir/status", &status); err != nil {
		return err
	}
	servers := 0
	for _, center := range status.Topology.DataCenters {
		for _, rack := range center.Racks {
			servers += len(rack.DataNodes)
		}
	}
	if servers < len(c.members) {
		return unavailable(fmt.Errorf("%d of %d SeaweedFS volume servers are up", servers, len(c.members)))
	}
	return nil
}

// WaitReady waits until the masters have a leader that knows every volume server.
func (c *Cluster) WaitReady(ctx context.Context) error {
	for {
		if err := retry(ctx, func(int) error { return c.checkRegistered(ctx) }); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// Vacuum has the volume servers return the space of deleted chunks now. They do so every quarter of an hour anyway.
func (c *Cluster) Vacuum(ctx context.Context) error {
	master := c.masters()[c.master.Load()].Addr.String()
	return c.call(ctx, http.MethodGet, master+"/vol/vacuum?garbageThreshold=0.001", nil, nil)
}
