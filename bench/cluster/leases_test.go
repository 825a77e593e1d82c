package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

func isSession(key string) bool { return strings.Contains(key, ".=session") }

func holderNode(lease cloud.Lease) string {
	name, _, _ := strings.Cut(lease.Holder, "/")
	return name
}

// listLeases returns the leases without sessions and claims. It waits for a store that is unavailable.
func listLeases(b *testing.B, via *cloud.Node) (leases []cloud.Lease) {
	machinelab.Await(b, func() (done bool, fault string) {
		leases, fault = via.TryLeases()
		return fault == "", fault
	})
	return slices.DeleteFunc(leases, func(l cloud.Lease) bool { return l.TTLMS == 0 || isSession(l.Key) })
}

// moveLeases transfers the leases with the given key prefixes, until one listing shows that the node holds them all.
func moveLeases(b *testing.B, to *cloud.Node, prefixes ...string) {
	machinelab.Await(b, func() (bool, string) {
		leases := listLeases(b, to)
		for _, prefix := range prefixes {
			found := false
			for _, lease := range leases {
				if !strings.HasPrefix(lease.Key, prefix) {
					continue
				}
				if holderNode(lease) != to.Name() {
					result := to.Spinifex("locks", "transfer", lease.Key, "--to", to.Name())
					return false, fmt.Sprintf("transfer %s: %s", lease.Key, result.Stderr)
				}
				if !lease.Answered {
					return false, lease.Key + " is not confirmed by its holder"
				}
				found = true
			}
			if !found {
				return false, "no lease starts with " + prefix
			}
		}
		return true, ""
	})
}
