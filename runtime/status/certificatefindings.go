package status

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/runtime/status/finding"
)

// minCertificateLife is the remaining validity below which a certificate should have been renewed.
const minCertificateLife = 20 * 24 * time.Hour

// CertificateOverdue reports whether the certificate of a node or role should have been renewed by now.
func CertificateOverdue(expires time.Time) bool { return time.Until(expires) < minCertificateLife }

// roleCertificateFindings reports the certificates of a host's roles that are overdue, or whose renewal fails.
func (n *NodeStatus) roleCertificateFindings() []finding.Finding {
	var found []finding.Finding
	for _, role := range slices.Sorted(maps.Keys(n.roleCertificates)) {
		status := n.roleCertificates[role]
		overdue := CertificateOverdue(status.Expires)
		if !overdue && status.Error == "" {
			continue
		}
		what := fmt.Sprintf("the certificate of %s on %s expires at %s and has not been renewed",
			role, n.Node, status.Expires.Format(time.RFC3339))
		if status.Error != "" {
			what += fmt.Sprintf(": %q", status.Error)
		}
		remedy := fmt.Sprintf("spinifex cluster certificate --role %s --host %s DIRECTORY", role, n.Node)
		found = append(found, finding.Finding{Fault: overdue, What: what, Remedy: remedy})
	}
	return found
}
