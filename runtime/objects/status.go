package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/replicated"
)

// Status is the state of the object store.
type Status struct {
	// Engines begin with the one that is written to.
	Engines []EngineStatus `json:"engines"`
	// Nodes are left out while no engine uses their disks.
	Nodes    []NodeStatus `json:"nodes"`
	Problems []string     `json:"problems"`
	// Scrub is the one that is running, or the last.
	Scrub *Scrub `json:"scrub"`
	// Inventory is set by AddInventory.
	Inventory *Inventory `json:"inventory,omitempty"`
}

// EngineStatus is what one engine holds.
type EngineStatus struct {
	Engine string `json:"engine"`
	URL    string `json:"url,omitempty"`
	objectstore.Usage
}

// NodeStatus is one node's disk.
type NodeStatus struct {
	Node string `json:"node"`
	Addr string `json:"addr"`
	Up   bool   `json:"up"`
	replicated.Space
}

func (s *Status) problem(format string, args ...any) {
	s.Problems = append(s.Problems, fmt.Sprintf(format, args...))
}

// Status lists every blob, so its time grows with their number.
func (s *Store) Status(ctx context.Context) (*Status, error) {
	v, err := s.view(ctx, 0)
	if err != nil {
		return nil, err
	}
	status := &Status{Nodes: []NodeStatus{}, Problems: []string{}}
	if v.layout.has(Files) || v.layout.has(SeaweedFS) {
		status.addNodes(ctx, v)
	}
	for _, e := range v.engines {
		usage, err := e.raw.Usage(ctx)
		if err != nil {
			status.problem("%s: %v", e.spec.name(), err)
		}
		if usage.MissingCopy > 0 {
			status.problem("%d blobs in %s lack a copy; it will be restored automatically", usage.MissingCopy,
				e.spec.name())
		}
		status.Engines = append(status.Engines, EngineStatus{e.spec.Kind, e.spec.URL, usage})
	}
	if len(v.engines) > 1 {
		status.problem("a move has not finished: unless it is running, run spinifex objects move %s",
			v.engines[0].spec.Kind)
	}
	if status.Scrub, err = s.LastScrub(ctx); err != nil {
		return nil, err
	}
	return status, context.Cause(ctx)
}

// AddInventory adds an inventory and its problems.
func (s *Status) AddInventory(inventory *Inventory) {
	s.Inventory = inventory
	s.Problems = append(s.Problems, inventory.Losses()...)
	for _, failure := range inventory.Errors {
		s.problem("cannot compare records with blobs: %s", failure)
	}
}

func (s *Status) addNodes(ctx context.Context, v *view) {
	for i, h := range v.holders {
		space, err := v.nodes[i].Space(ctx)
		s.Nodes = append(s.Nodes, NodeStatus{h.Node, h.Addr.String(), err == nil, space})
		switch {
		case err != nil:
			s.problem("node %s is not responding at %s: %v", h.Node, h.Addr, err)
		case space.Free == 0:
			s.problem("the disk of node %s is full", h.Node)
		case h.NoWeed != "" && v.layout.has(SeaweedFS):
			s.problem("node %s cannot run SeaweedFS: %s", h.Node, h.NoWeed)
		}
	}
}

// CheckRemovable fails if a node that is up may have the only copy of a blob.
func (s *Store) CheckRemovable(ctx context.Context, name string) error {
	v, err := s.view(ctx, 0)
	if errors.Is(err, kvstore.ErrNotFound) {
		return nil // the nodes run a release without blobs
	}
	if err != nil {
		return err
	}
	i := slices.IndexFunc(v.holders, func(h holder) bool { return h.Node == name })
	if i < 0 {
		return nil
	}
	if _, err := v.nodes[i].Space(ctx); err != nil {
		return nil // a dead node can always be removed
	}
	for _, e := range v.engines {
		if e.spec.Kind == S3 {
			continue
		}
		usage, err := e.raw.Usage(ctx)
		if err != nil {
			return err
		}
		if usage.MissingCopy > 0 {
			return fmt.Errorf("%d blobs have only one copy, perhaps on %s: wait, see spinifex objects status",
				usage.MissingCopy, name)
		}
	}
	return nil
}
