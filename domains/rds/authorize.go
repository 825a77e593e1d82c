package rds

import (
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
)

// accessPlan fills in the authorization plan of a call.
type accessPlan struct {
	*aws.Plan
	// err is the first failure of a lookup. It fails the call.
	err error
}

func anyResource[In any](p *accessPlan, _ In) { p.On(aws.AnyResource, nil) }

// lookup runs a read-only operation, and returns an empty output if it fails.
func lookup[Out any](p *accessPlan, service, operation string, in any) *Out {
	out, err := p.Lookup(service, operation, in)
	if err == nil {
		return out.(*Out)
	}
	if p.err == nil {
		p.err = err
	}
	return new(Out)
}

// orAny completes a plan whose request names no resource.
func (p *accessPlan) orAny() {
	if len(p.Targets) == 0 {
		p.On(aws.AnyResource, nil)
	}
}

// arn returns the ARN of a resource, spelled as it is stored.
func (p *accessPlan) arn(n noun, name *string) string { return n.arn(p.Call, n.name(p.Call, name)) }

func (p *accessPlan) on(n noun, name *string) { p.On(p.arn(n, name), nil) }

func (p *accessPlan) onOptional(n noun, name *string) {
	if value(name) != "" {
		p.on(n, name)
	}
}

func (p *accessPlan) onARN(given *string) {
	arn := strings.ToLower(value(given))
	if arn == "" {
		arn = aws.AnyResource
	}
	p.On(arn, nil)
}

// list adds the named resource, or all resources of the type if the request names nothing.
func (p *accessPlan) list(n noun, name *string) {
	p.onOptional(n, name)
	if len(p.Targets) == 0 {
		p.On(n.arn(p.Call, "*"), nil)
	}
}

const actionAddTags = signingName + ":" + api.OpAddTagsToResource

// create adds a new resource, and the permission to tag it.
func (p *accessPlan) create(n noun, name *string, tags []api.Tag) {
	p.on(n, name)
	if len(tags) > 0 {
		p.Need(actionAddTags, p.arn(n, name), nil)
	}
}

// needSnapshot adds the permission for the snapshot that a deletion or a stop takes, if any.
func (p *accessPlan) needSnapshot(n noun, name *string) {
	if value(name) == "" {
		return
	}
	p.Need(signingName+":Create"+n.title, p.arn(n, name), nil)
}

// backupName returns the name in the ARN of an instance's automated backups, or nil if a request identifies none.
func backupName(call *aws.Call, resourceID, arn *string) *string {
	id := backupID(call, resourceID, arn)
	if id == "" {
		return nil
	}
	return new("ab-" + strings.TrimPrefix(id, "db-"))
}

// planDescribeInstances resolves a resource ID, so that policies on the instance's name apply.
func planDescribeInstances(p *accessPlan, in *api.DescribeDBInstancesMessage) {
	name := in.DBInstanceIdentifier
	if id := resourceIDIn(in); id != "" {
		byID := []api.Filter{{Name: new("dbi-resource-id"), Values: []string{id}}}
		out := lookup[api.DBInstanceMessage](p, signingName, api.OpDescribeDBInstances,
			&api.DescribeDBInstancesMessage{Filters: byID})
		if len(out.DBInstances) > 0 {
			name = out.DBInstances[0].DBInstanceIdentifier
		}
	}
	p.list(instances, name)
}
