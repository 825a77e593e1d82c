package status

import (
	"fmt"

	"github.com/mulgadc/spinifex/providers/netdriver/neighbor"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

// neighborFindings reports the node's neighbor tables that vpcd could not enlarge, or that were made smaller since.
func (n *NodeStatus) neighborFindings() []finding.Finding {
	var found []finding.Finding
	for _, family := range []string{"ipv4", "ipv6"} {
		limit, known := n.neighborLimits[family]
		if !known || limit >= neighbor.HardLimit {
			continue
		}
		setting := "net." + family + ".neigh.default.gc_thresh"
		remedy := fmt.Sprintf("sysctl -w %s2=%d %s3=%d", setting, neighbor.SoftLimit, setting, neighbor.HardLimit)
		found = append(found, finding.Warningf(remedy,
			"the %s neighbor table of %s holds only %d entries, and new connections fail once its guests fill it: "+
				"raise the limit on that host, outside any container", family, n.Node, limit))
	}
	return found
}
