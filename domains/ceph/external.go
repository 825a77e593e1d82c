package ceph

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// useExternal checks the existing cluster that this node's settings name, and records it for the whole cloud. The
// monitors, the user and the key may change later, but not the pool that holds the volumes.
func (s *Service) useExternal(ctx context.Context, old *cluster) error {
	cfg := s.host.Config.Ceph
	if old.managed() {
		return errors.New("ceph.monitors is set, but the cloud runs its own Ceph cluster: remove the setting")
	}
	if err := s.checkFormat(formats.ReplicatedVolumes); err != nil {
		return err
	}
	text, err := os.ReadFile(cfg.KeyFile)
	if err != nil {
		return fmt.Errorf("ceph.key_file: %w", err)
	}
	key := parseKey(string(text), cfg.User)
	if key == "" {
		return fmt.Errorf("ceph.key_file: %s has no key for client.%s", cfg.KeyFile, cfg.User)
	}
	ceph := client{access: cephapi.Access{Monitors: cfg.Monitors, Pool: cfg.Pool, User: cfg.User, Key: key}}
	defer ceph.close()
	var status struct{ FSID string }
	if err := ceph.query(ctx, "status", &status); err != nil {
		return fmt.Errorf("check ceph.monitors, ceph.user and ceph.key_file: %w", err)
	}
	record := cluster{FSID: status.FSID, Pool: cfg.Pool, User: cfg.User, External: cfg.Monitors}
	record.SealedClientKey, err = s.sealKey(record.FSID, cfg.User, key)
	if err != nil {
		return err
	}
	if old == nil {
		if err := ceph.probe(ctx); err != nil {
			return fmt.Errorf("check ceph.pool and the capabilities of client.%s: %w", cfg.User, err)
		}
		if record.Generation, err = s.deps.Machines.ClosedPools(ctx); err != nil {
			return err
		}
		_, err := s.clusters.Create(ctx, clusterKey, &record)
		return err
	}
	if old.FSID != record.FSID || old.Pool != record.Pool {
		return fmt.Errorf("the settings name pool %s of Ceph cluster %s, but the volumes are in pool %s of %s",
			record.Pool, record.FSID, old.Pool, old.FSID)
	}
	_, _, err = s.clusters.Update(ctx, clusterKey, func(c *cluster) error {
		if c.Generation != old.Generation {
			return errDisabling
		}
		record.Generation = c.Generation
		*c = record
		return nil
	})
	return err
}

// parseKey returns a user's key from a keyring or a bare key, or "".
func parseKey(text, user string) string {
	key := strings.TrimSpace(text)
	inSection := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			inSection = line == "[client."+user+"]"
		}
		if name, value, _ := strings.Cut(line, "="); inSection && strings.TrimSpace(name) == "key" {
			key = strings.TrimSpace(value)
		}
	}
	if _, err := base64.StdEncoding.DecodeString(key); err != nil {
		return ""
	}
	return key
}
