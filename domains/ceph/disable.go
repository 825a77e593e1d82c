package ceph

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
)

var errDisabling = errors.New("a command has disabled Ceph: see spinifex ceph status")

// disabledClusters lists the clusters that the cloud ran. A node deletes only the files of a cluster that is listed
// here, so entries stay: a node can return at any time.
type disabledClusters struct {
	// Nodes has, for each fsid, the nodes that have not released their disks yet.
	Nodes map[string][]string `json:"nodes"`
}

// DisableRequest ends replication.
type DisableRequest struct {
	// Force skips the search for images that belong to no volume.
	Force bool `json:"force,omitzero"`
}

// Disabling is a disable that the daemons will finish.
type Disabling struct {
	// Generation is Status.Generation until the cluster is gone.
	Generation int `json:"generation"`
	// Running lists the nodes whose daemons respond.
	Running []string `json:"running"`
}

// DisableCall closes the pool if no volume uses it. It is safe to repeat.
func DisableCall() rpc.Method[DisableRequest, Disabling] {
	return newCall[DisableRequest, Disabling]("disable")
}

func (s *Service) serveDisable(ctx context.Context, _ string, request DisableRequest) (Disabling, error) {
	record, err := s.readCluster(ctx)
	if err != nil {
		return Disabling{}, err
	}
	nodes, err := s.surveyNodes(ctx)
	if err != nil {
		return Disabling{}, err
	}
	result := Disabling{Generation: -1}
	for name, node := range nodes {
		if node.responded {
			result.Running = append(result.Running, name)
		}
	}
	if record == nil {
		return result, nil
	}
	err = nodes.check(func(_ string, node surveyedNode) error {
		switch {
		case node.outdated:
			return errOutdated
		case node.External && !record.managed():
			return errors.New("its settings would enable Ceph again: remove ceph.monitors, and restart it")
		}
		return nil
	})
	if err != nil {
		return Disabling{}, err
	}
	if err := s.awaitFormat(ctx, formats.CephLifecycle); err != nil {
		return Disabling{}, err
	}
	result.Generation = record.Generation
	return result, s.deps.Machines.ClosePool(ctx, record.Generation, func(prefix string) error {
		if request.Force {
			return nil
		}
		return s.checkNoImages(ctx, record, prefix)
	})
}

// checkNoImages looks for data that the records of volumes do not know. A shared pool may keep others' images.
func (s *Service) checkNoImages(ctx context.Context, record *cluster, prefix string) error {
	state, err := cephapi.ReadState(ctx, s.bucket)
	if err != nil || !state.Enabled {
		return err // a pool that never accepted a write has no data
	}
	if record.managed() {
		prefix = ""
	} else if prefix == "" {
		return nil
	}
	access, err := s.clientAccess(record)
	if err != nil {
		return err
	}
	pool := rbd.New(rbd.Options{Access: func(context.Context) (rbd.Access, error) {
		return rbd.Access{Config: access.Config(), Pool: access.Pool, User: access.User, Key: access.Key}, nil
	}})
	images, err := pool.List(ctx, prefix)
	if err != nil {
		return fmt.Errorf("cannot check that the pool is empty; to disable Ceph anyway, add --force: %w", err)
	}
	return checkNoStrays(images)
}

func checkNoStrays(images []string) error {
	for _, image := range images {
		if strings.HasPrefix(image, cephapi.CheckImagePrefix) {
			continue
		}
		return fmt.Errorf("the pool has images that belong to no volume, such as %s: "+
			"remove them, or add --force to give them up", image)
	}
	return nil
}

// isClosed reports whether a disable has been committed, after which the cluster has no data that matters.
func (s *Service) isClosed(ctx context.Context, record *cluster) (bool, error) {
	closed, err := s.deps.Machines.ClosedPools(ctx)
	return closed > record.Generation, err
}

// readDisabled returns the record and its revision, which is 0 if there is none.
func (s *Service) readDisabled(ctx context.Context) (*disabledClusters, uint64, error) {
	disabled, rev, err := s.disabled.Get(ctx, disabledKey)
	if errors.Is(err, kvstore.ErrNotFound) {
		return &disabledClusters{Nodes: map[string][]string{}}, 0, nil
	}
	return disabled, rev, err
}

// dropCluster replaces the records of a closed cluster with its entry among the disabled ones.
func (l *leader) dropCluster(ctx context.Context) error {
	s := l.service
	record, recordRev, err := s.clusters.Get(ctx, clusterKey)
	if err != nil {
		return err
	}
	writes := []kvstore.Write{
		{Key: clusterKey, Delete: true, Expect: &recordRev},
		{Key: cephapi.StateKey, Delete: true},
		{Key: reportKey, Delete: true},
	}
	if record.managed() {
		disabled, rev, err := s.readDisabled(ctx)
		if err != nil {
			return err
		}
		disabled.Nodes[record.FSID] = record.nodes()
		value, err := s.disabled.Encode(disabled)
		if err != nil {
			return err
		}
		writes = append(writes, kvstore.Write{Key: disabledKey, Value: value, Expect: &rev})
	}
	if err := l.fence.Batch(ctx, writes); err != nil {
		return err
	}
	s.host.Log.Info("disabled Ceph", "fsid", record.FSID)
	l.ceph.close()
	l.stored = report{}
	s.latest.Store(nil)
	return nil
}

// releaseDisabled removes this node's part of a disabled cluster, and records that it has none left.
func (s *Service) releaseDisabled(ctx context.Context, disabled *disabledClusters) error {
	if len(disabled.Nodes) == 0 {
		return nil
	}
	dir := s.deps.Children.dir
	fsid, err := os.ReadFile(dir.path(fsidFile))
	if errors.Is(err, fs.ErrNotExist) {
		_ = syscall.Rmdir(string(dir)) // a crash can leave it empty; otherwise this fails
	} else if err != nil {
		return err
	}
	if _, ok := disabled.Nodes[string(fsid)]; ok {
		if err := s.deps.Children.apply(ctx, manifest{}); err != nil {
			return err
		}
		if err := dir.remove(); err != nil {
			return fmt.Errorf("release the disks of the disabled cluster: %w", err)
		}
	}
	node := s.host.RPC.Node
	if !slices.Contains(disabled.releasing(), node) {
		return nil
	}
	_, _, err = s.disabled.Update(ctx, disabledKey, func(current *disabledClusters) error {
		for fsid := range disabled.Nodes { // not those that were added since
			current.Nodes[fsid] = slices.DeleteFunc(current.Nodes[fsid], func(name string) bool { return name == node })
		}
		return nil
	})
	return err
}

// releasing returns the sorted names of the nodes that have not released their disks yet.
func (d *disabledClusters) releasing() []string {
	nodes := slices.Concat(slices.Collect(maps.Values(d.Nodes))...)
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// remove releases all disks and deletes the directory. The fsid goes last, so that a crash repeats the removal.
func (d directory) remove() error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		path := d.path(entry.Name())
		if uuid, ok := strings.CutPrefix(entry.Name(), osdPrefix); ok {
			err = errors.Join(err, releaseDisk(path, uuid))
		} else if entry.Name() != fsidFile {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	if err != nil {
		return err
	}
	return os.RemoveAll(string(d))
}
