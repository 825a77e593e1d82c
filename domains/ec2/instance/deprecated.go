package instance

import (
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// Describer returns the lookup for the condition keys of existing instances.
//
// Deprecated: each operation's Plan reads these keys.
func Describer() *aws.Describer {
	d := &aws.Describer{Type: api.ResourceTypeInstance}
	d.Keys = strings.Fields(`ec2:availabilityzone ec2:ebsoptimized ec2:instancemarkettype ec2:instancemetadatatags
		ec2:instanceprofile ec2:instancetype ec2:metadatahttpendpoint ec2:metadatahttpputresponsehoplimit
		ec2:metadatahttptokens ec2:rootdevicetype ec2:tenancy`)
	d.Select = func(in any, ids []string) {
		in.(*api.DescribeInstancesRequest).Filters = []api.Filter{core.OneOf("instance-id", ids...)}
	}
	d.Extract = func(call *aws.Call, out any) map[string]map[string]string {
		found := map[string]map[string]string{}
		for _, r := range out.(*api.DescribeInstancesResult).Reservations {
			for _, i := range r.Instances {
				keys := map[string]string{}
				for name, values := range core.InstanceKeys(call, i) {
					keys[strings.ToLower(name)] = values[0]
				}
				found[core.ARN(call, api.ResourceTypeInstance, *i.InstanceId)] = keys
			}
		}
		return found
	}
	return d
}
