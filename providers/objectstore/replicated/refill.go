package replicated

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const refillWorkers = 4

// sized identifies a copy by its name and size, so that a truncated copy does not count as a second one.
func sized(info objectstore.Info) string { return fmt.Sprint(info.Size, " ", info.Key) }

// Refill calls repair, a few at a time, for each blob of the local node that no other node has with the same size.
// Every node of the store must answer.
func (s Store) Refill(ctx context.Context, repair func(ctx context.Context, name string) error) error {
	local := s.localNode()
	if local == nil || len(s) == 1 {
		return nil
	}
	elsewhere := objectstore.KeySet{}
	for _, n := range s.without([]string{local.name}) {
		err := n.store.List(ctx, "", func(info objectstore.Info) error {
			elsewhere.Add(sized(info))
			return nil
		})
		if err != nil {
			return err
		}
	}
	var workers errgroup.Group // one unreadable blob does not stop the rest
	workers.SetLimit(refillWorkers)
	err := local.store.List(ctx, "", func(info objectstore.Info) error {
		if elsewhere.Count(sized(info)) == 0 {
			workers.Go(func() error { return repair(ctx, info.Key) })
		}
		return nil
	})
	return errors.Join(err, workers.Wait())
}

// Usage counts the blobs of the nodes that answer.
func (s Store) Usage(ctx context.Context) (objectstore.Usage, error) {
	usage, _, err := s.count(ctx)
	return usage, err
}

// count also returns how often it saw each copy, by sized.
func (s Store) count(ctx context.Context) (objectstore.Usage, objectstore.KeySet, error) {
	usage := objectstore.Usage{Copies: min(copies, len(s))}
	names, equal := objectstore.KeySet{}, objectstore.KeySet{}
	for _, n := range s {
		err := n.store.List(ctx, "", func(info objectstore.Info) error {
			if names.Add(info.Key) {
				usage.Add(info)
				usage.MissingCopy++
			}
			equal.Add(sized(info))
			if equal.Count(sized(info)) == usage.Copies {
				usage.MissingCopy--
			}
			return nil
		})
		if err != nil && !n.Suspect() {
			return usage, nil, err
		}
	}
	return usage, equal, nil
}

// recheckLimit is how many blobs that seem to lack a copy SettledUsage looks up one by one.
const recheckLimit = 1000

// SettledUsage is Usage without false alarms: nodes are listed one after the other, so a blob that is written or
// deleted meanwhile seems to lack a copy. Every node of the store must answer.
func (s Store) SettledUsage(ctx context.Context) (objectstore.Usage, error) {
	usage, equal, err := s.count(ctx)
	if err != nil || usage.MissingCopy == 0 {
		return usage, err
	}
	usage.MissingCopy = 0
	err = s.List(ctx, "", func(info objectstore.Info) error {
		seen := equal.Count(sized(info))
		if seen > 0 && seen < usage.Copies && (usage.MissingCopy >= recheckLimit || s.lacksCopy(ctx, info.Key)) {
			usage.MissingCopy++
		}
		return nil
	})
	return usage, err
}

func (s Store) lacksCopy(ctx context.Context, name string) bool {
	bySize := map[int64]int{}
	for _, n := range s {
		info, err := n.store.Stat(ctx, name)
		if err != nil {
			continue
		}
		bySize[info.Size]++
		if bySize[info.Size] == copies {
			return false
		}
	}
	return len(bySize) > 0
}
