package machines

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// zonesEnabled reports whether every node understands zones, moves and recoveries.
func (s *Service) zonesEnabled() bool {
	return s.host.FormatEnabled != nil && s.host.FormatEnabled(formats.AvailabilityZones)
}

// zone returns the availability zone of a node, or "".
func (v view) zone(node string) string {
	if assigned := records.Find[machinesapi.NodeZone](v.cloud, node); assigned != nil {
		return assigned.Zone
	}
	return ""
}

// SetZone assigns a node to an availability zone, given by its name or letter, and returns the zone's name. Running
// machines stay where they are.
func (s *Service) SetZone(ctx context.Context, node, zone string) (string, error) {
	at := slices.IndexFunc(s.deps.Zones, func(name string) bool { return zone == name || zone == name[len(name)-1:] })
	if at < 0 {
		return "", fmt.Errorf("no availability zone %.80q; the setting aws.zones gives %s", zone,
			strings.Join(s.deps.Zones, ", "))
	}
	if !s.zonesEnabled() {
		return "", fmt.Errorf("zones %w", formats.ErrNotEnabled)
	}
	return records.Change(ctx, s.records, func(tx *records.Tx) (string, error) {
		tx.Put(&machinesapi.NodeZone{Node: node, Zone: s.deps.Zones[at], Manual: true})
		return s.deps.Zones[at], nil
	}, machinesapi.Cloud)
}

// awaitsZone reports whether some node needs a zone.
func (s *Service) awaitsZone(v view) bool {
	if len(s.deps.Zones) == 0 || !s.zonesEnabled() {
		return false
	}
	for node := range v.agents {
		if beat, _ := v.heartbeat(node); beat != nil && v.zone(node) == "" {
			return true
		}
	}
	return false
}

// assignZones gives a zone to each node that has none, and drops the default assignments of forgotten nodes.
func (m *monitor) assignZones(tx *records.Tx, v view) (events []event) {
	zones := m.service.deps.Zones
	if len(zones) == 0 || !m.service.zonesEnabled() {
		return nil
	}
	for _, stored := range slices.Collect(records.Each[machinesapi.NodeZone](v.cloud)) {
		beat, _ := v.heartbeat(stored.Node)
		obsolete := beat == nil || !slices.Contains(zones, stored.Zone)
		if obsolete && !stored.Manual && tx.Room() > 0 {
			tx.Delete(stored)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(v.agents)) {
		_, lookedUp := m.removed[node] // if not, the change that made it need a zone wakes the next pass
		if beat, _ := v.heartbeat(node); beat == nil || v.zone(node) != "" || !lookedUp || tx.Room() == 0 {
			continue
		}
		zone := v.defaultZone(node, zones, m.removed)
		tx.Put(&machinesapi.NodeZone{Node: node, Zone: zone})
		events = append(events, event{slog.LevelInfo, "node assigned to a zone", []any{"node", node, "zone", zone}})
	}
	return events
}

// defaultZone returns the zone with the fewest nodes. Lost and removed nodes do not count, so a replacement or a new
// name fills their gap. In a tie, a node such as n2 gets the second zone, so that the result does not depend on the
// order in which nodes start.
func (v view) defaultZone(node string, zones []string, removed map[string]bool) string {
	sizes := make([]int, len(zones))
	for other := range v.agents {
		beat, _ := v.heartbeat(other)
		if at := slices.Index(zones, v.zone(other)); at >= 0 && beat != nil && !v.fenced(other) && !removed[other] {
			sizes[at]++
		}
	}
	fewest := slices.Min(sizes)
	prefix := strings.TrimRight(node, "0123456789")
	number, err := strconv.Atoi(node[len(prefix):])
	if err == nil && number >= 1 && number <= len(zones) && sizes[number-1] == fewest {
		return zones[number-1]
	}
	return zones[slices.Index(sizes, fewest)]
}
