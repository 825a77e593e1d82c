package network

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// DaemonDomain returns the daemon's part of the networks: it reports the NAT gateways of a drained node.
func DaemonDomain(host domainapi.Host) domainapi.Domain {
	bucket := host.Bucket(networkapi.Bucket)
	return domainapi.Domain{Drain: func(ctx context.Context, node string) ([]domainapi.Remaining, error) {
		o, err := readPlacement(ctx, bucket)
		if err != nil {
			return nil, fmt.Errorf("read the placement of NAT gateways: %w", err)
		}
		return o.remainingOn(node, host.FormatEnabled(formats.AddressFailover)), nil
	}}
}

// readPlacement returns the hosts that are alive and the nodes of the NAT gateways.
func readPlacement(ctx context.Context, bucket *kvstore.Bucket) (observed, error) {
	o := observed{placed: map[string]string{}}
	for entry, err := range bucket.List(ctx, "") {
		if err != nil {
			return o, err
		}
		record, _ := decodePlace(entry.Key, entry.Value) // vpcd reports unreadable records
		switch r := record.(type) {
		case networkapi.Host:
			if time.Since(entry.Created) < deadAfter {
				o.hosts = append(o.hosts, r)
			}
		case networkapi.Gateway:
			_, id := networkapi.SplitKey(entry.Key)
			o.placed[id] = r.Node
		}
	}
	return o, nil
}

// remainingOn lists the NAT gateways that a drained node has, or has not let go of yet.
func (o observed) remainingOn(node string, upgraded bool) []domainapi.Remaining {
	ids := map[string]bool{}
	for id, at := range o.placed {
		if at == node {
			ids[id] = true
		}
	}
	room := false
	for _, h := range o.hosts {
		if h.Node != node {
			room = room || !h.Draining && slices.Contains(h.Capabilities, string(netdriver.CapInternet))
		} else if h.Fault == "" {
			for _, id := range h.Gateways {
				ids[id] = true
			}
		}
	}
	var remaining []domainapi.Remaining
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		r := domainapi.Remaining{Kind: "NAT gateway", ID: id, State: domainapi.DrainStays}
		switch {
		case !upgraded:
			r.Detail = "it moves only after the node has stopped, until every node has been upgraded"
		case !room:
			r.Detail = "no other node can run it"
		default:
			r.State = domainapi.DrainMoving
			r.Detail = "moving to another node, which ends its connections"
		}
		remaining = append(remaining, r)
	}
	return remaining
}
