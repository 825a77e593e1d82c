package cloudmap

import (
	"context"
	"strings"

	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// FindInstances returns the attributes of a service's instances that match a query and are not unhealthy. A service
// that the account does not have has none. The caller must not modify the maps.
func (s *Service) FindInstances(
	ctx context.Context, account, arn string, query map[string]string,
) ([]map[string]string, error) {
	snap, instances, err := s.readInstances(ctx, account)
	if err != nil {
		return nil, err
	}
	id, ours := strings.CutPrefix(arn, typeOf(s.deps.Host.Region, kindService).ARN(account, ""))
	r := records.Find[registry](snap, id)
	if r == nil || !ours {
		return nil, nil
	}
	var found []map[string]string
	for _, i := range instances[r.ID] {
		if i.matches(query) && r.health(i) != api.HealthStatusUnhealthy {
			found = append(found, i.Attributes)
		}
	}
	return found, nil
}
