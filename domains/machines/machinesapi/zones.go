package machinesapi

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// KindZone is the kind of NodeZone records.
const KindZone = "zone"

// ZoneKeys begins the keys of the NodeZone records in Bucket.
const ZoneKeys = Cloud + "." + KindZone + "."

// NodeZone assigns a node to an availability zone. It needs the format AvailabilityZones.
type NodeZone struct {
	Version int    `json:"version"`
	Node    string `json:"node"`
	// Zone is a name such as "us-east-1a".
	Zone string `json:"zone"`
	// Manual is set if the operator chose the zone.
	Manual bool `json:"manual,omitzero"`
}

// Kind implements records.Record.
func (*NodeZone) Kind() string { return KindZone }

// Owner implements records.Record.
func (z *NodeZone) Owner() (scope, id string) { return Cloud, z.Node }

// ReadZones returns the zone of each node that has one, from Bucket. It needs no copy of the other records.
func ReadZones(ctx context.Context, bucket *kvstore.Bucket) (map[string]string, error) {
	kinds := Kinds()
	zones := map[string]string{}
	for entry, err := range bucket.List(ctx, ZoneKeys) {
		if err != nil {
			return nil, fmt.Errorf("list the zones of the nodes: %w", err)
		}
		record, err := kinds.Decode(entry.Key, entry.Value)
		if err != nil {
			return nil, fmt.Errorf("list the zones of the nodes: %w", err)
		}
		zone := record.(*NodeZone)
		zones[zone.Node] = zone.Zone
	}
	return zones, nil
}
