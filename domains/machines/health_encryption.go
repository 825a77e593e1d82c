package machines

import (
	"cmp"
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// findNodesWithoutEncryption reports the nodes that run machines but cannot open encrypted volumes, if the cloud has
// any such volume.
func (s *Service) findNodesWithoutEncryption(ctx context.Context) ([]domainapi.Problem, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	encrypted := func(vol *machinesapi.Volume) bool { return !vol.Key.IsZero() }
	if records.First(s.records.Snapshot(machinesapi.StorageScope), encrypted) == nil {
		return nil, nil
	}
	var problems []domainapi.Problem
	for _, node := range v.candidates(nil) {
		if len(node.Drivers) == 0 || node.Unreachable || node.Encryption != "" {
			continue
		}
		problems = append(problems, domainapi.Problem{
			Resource: "node " + node.Name,
			Severity: domainapi.Notice,
			Detail:   "cannot open encrypted volumes: " + cmp.Or(node.EncryptionFault, "it runs an older release"),
			Remedy: "apt-get install cryptsetup-bin qemu-utils (on Debian 12, qemu-system-common), " +
				"then restart spinifex on the node",
		})
	}
	return problems, nil
}
