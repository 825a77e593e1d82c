package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Region is the cloud's only region.
type Region struct {
	// Name is, for example, "us-east-1".
	Name string
	// Letters are the suffixes of the availability zones, such as "a".
	Letters []string
}

// ARN returns the ARN of an account's resource.
func (r Region) ARN(account, typ, id string) string {
	return aws.ARN{
		Service:  api.Service,
		Region:   r.Name,
		Account:  arnAccount(typ, account),
		Resource: typ + "/" + id,
	}.String()
}

// Zones returns the names of the availability zones.
func (r Region) Zones() []string {
	var out []string
	for _, letter := range r.Letters {
		out = append(out, r.Name+letter)
	}
	return out
}

// ZoneID returns the ID of a zone, such as "use1-az1" for "us-east-1a".
func (r Region) ZoneID(zone string) string {
	short := ""
	for i, part := range strings.Split(r.Name, "-") {
		switch {
		case i == 0 || part[0] >= '0' && part[0] <= '9':
			short += part
		case strings.HasPrefix(part, "north") && len(part) > 5, strings.HasPrefix(part, "south") && len(part) > 5:
			short += part[:1] + part[5:6]
		default:
			short += part[:1]
		}
	}
	return fmt.Sprintf("%s-az%d", short, slices.Index(r.Zones(), zone)+1)
}

// ZoneOf returns the zone that a request identifies by name or ID, or "" if it has neither.
func (r Region) ZoneOf(name, id *string) (string, error) {
	if name == nil && id == nil {
		return "", nil
	}
	for _, z := range r.Zones() {
		if (name == nil || *name == z) && (id == nil || *id == r.ZoneID(z)) {
			return z, nil
		}
	}
	param, given := "availabilityZone", resource.Value(name)
	if name == nil {
		param, given = "availabilityZoneId", *id
	}
	return "", aws.Errorf("InvalidParameterValue",
		"Value (%s) for parameter %s is invalid. Subnets can currently only be created in the following availability "+
			"zones: %s.",
		resource.Clip(given), param, strings.Join(r.Zones(), ", "))
}
