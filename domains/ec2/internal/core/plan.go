package core

import (
	"cmp"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// NewID stands in ARNs and condition keys for the ID of a resource that the call creates.
const NewID = "*"

// Planner fills in the authorization plan of one call. It runs at the gateway, which has no records, so it resolves
// names and defaults with Describe calls. Daemons of earlier releases serve those too.
type Planner struct {
	*aws.Plan
	// Err is the first error. Lookups find nothing once it is set.
	Err error

	operation string
	added     map[string]aws.Keys // by ARN
}

// AnyResource is the plan of an operation without resource-level permissions.
func AnyResource[In any](p *Planner, _ In) { p.On(aws.AnyResource, nil) }

func newPlanner(plan *aws.Plan, operation string) *Planner {
	plan.Keys.Add("ec2:Region", plan.Call.Region)
	return &Planner{Plan: plan, operation: operation}
}

func (p *Planner) finish() error {
	if len(p.Targets) == 0 { // the request names nothing that exists, which the handler reports
		p.On(aws.AnyResource, nil)
	}
	p.StoredKeys = p.storedKeys
	return p.Err
}

// Fail records err if it is the first error. err may be nil.
func (p *Planner) Fail(err error) { p.Err = cmp.Or(p.Err, err) }

// ARN returns the ARN of a resource in the caller's account, or "" for a nil or empty ID.
func (p *Planner) ARN(typ string, id *string) string {
	if resource.Value(id) == "" {
		return ""
	}
	return ARN(p.Call, typ, *id)
}

// Resource adds a resource unless the plan has it, and returns its keys for the caller to extend.
func (p *Planner) Resource(typ, id string) aws.Keys {
	arn := ARN(p.Call, typ, id)
	if keys, ok := p.added[arn]; ok {
		return keys
	}
	keys := aws.Keys{}
	if name := idKey(typ); name != "" && id != NewID {
		keys.Add(name, id)
	}
	if p.added == nil {
		p.added = map[string]aws.Keys{}
	}
	p.added[arn] = keys
	p.On(arn, keys)
	return keys
}

// Use adds the existing resource with an ID, and returns its keys. It ignores nil and text that is no resource ID.
func (p *Planner) Use(id *string) aws.Keys {
	if typ := TypeOfID(resource.Value(id)); typ != "" {
		return p.Resource(typ, *id)
	}
	return aws.Keys{}
}

// UseAll calls Use for each ID.
func (p *Planner) UseAll(lists ...[]string) {
	for _, id := range slices.Concat(lists...) {
		p.Use(&id)
	}
}

// Create adds a resource that the call creates, and the permission to tag it. keys may be nil.
func (p *Planner) Create(typ string, specs []api.TagSpecification, keys aws.Keys) {
	maps.Copy(p.Resource(typ, NewID), keys)
	p.NeedTags(specs)
}

// NeedTags requires ec2:CreateTags for the tags of new resources.
func (p *Planner) NeedTags(specs []api.TagSpecification) {
	for _, spec := range specs {
		arn := ARN(p.Call, resource.Value(spec.ResourceType), NewID)
		p.Need("ec2:"+api.OpCreateTags, arn, aws.Keys{"ec2:CreateAction": {p.operation}})
	}
}

// Located returns the keys of a new resource's location. Each argument may be nil.
func (p *Planner) Located(vpc, subnet, zone *string) aws.Keys {
	keys := aws.Keys{}
	keys.Add("ec2:Vpc", p.ARN(api.ResourceTypeVpc, vpc))
	keys.Add("ec2:Subnet", p.ARN(api.ResourceTypeSubnet, subnet))
	keys.AddString("ec2:AvailabilityZone", zone)
	return keys
}

// UseQuota charges the call for an amount of a quota, if the amount is positive.
func (p *Planner) UseQuota(dimension string, amount int) {
	if amount > 0 {
		p.QuotaUse = append(p.QuotaUse, aws.Use{Dimension: dimension, Amount: int64(amount)})
	}
}
