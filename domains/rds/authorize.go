package rds

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// accessPlan fills in the authorization plan of a call.
type accessPlan struct {
	*aws.Plan
	// err is the first failure of a lookup. It fails the call.
	err error
}

func anyResource[In any](p *accessPlan, _ In) { p.On(aws.AnyResource, nil) }

// lookup runs a read-only operation, and returns an empty output if it fails.
// It leaves a missing resource for the handler to report.
func lookup[Out any](p *accessPlan, service, operation string, in any) *Out {
	out, err := p.Lookup(service, operation, in)
	if err == nil {
		return out.(*Out)
	}
	if p.err == nil && !isMissing(err) {
		p.err = err
	}
	return new(Out)
}

func isMissing(err error) bool {
	refused, ok := errors.AsType[*aws.Error](err)
	return ok && slices.ContainsFunc(taggedNouns, func(n noun) bool { return n.notFound == refused.Code })
}

// arn returns the ARN of a resource, spelled as it is stored.
func (p *accessPlan) arn(n noun, name *string) string { return n.arn(p.Call, n.name(p.Call, name)) }

func (p *accessPlan) on(n noun, name *string) { p.On(p.arn(n, name), nil) }

func (p *accessPlan) onOptional(n noun, name *string) {
	if value(name) != "" {
		p.on(n, name)
	}
}

// onARN leaves a malformed ARN for the handler to reject.
func (p *accessPlan) onARN(given *string) {
	arn := strings.ToLower(value(given))
	if _, err := aws.ParseARN(arn); err != nil {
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
		p.addRequestTags(tags)
		p.Need(actionAddTags, p.arn(n, name), aws.Keys{keyTagsFromRequest: {"true"}})
	}
}

// needSnapshot adds the permission for the snapshot that a deletion or a stop takes, if any.
func (p *accessPlan) needSnapshot(n noun, name *string) {
	if value(name) == "" {
		return
	}
	keys := aws.Keys{}
	if n == snapshots {
		keys.Add(keyBackupTarget, backupTarget)
	}
	p.Need(signingName+":Create"+n.title, p.arn(n, name), keys)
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

func planDescribeGlobalClusters(p *accessPlan, in *api.DescribeGlobalClustersMessage) {
	global := &aws.Call{Account: p.Call.Account} // the ARN has no region
	name := cmp.Or(strings.ToLower(value(in.GlobalClusterIdentifier)), "*")
	p.On(global.ARN(signingName, "global-cluster:"+name), nil)
}

func planCreateSnapshot(p *accessPlan, in *api.CreateDBSnapshotMessage) {
	p.on(instances, in.DBInstanceIdentifier)
	p.create(snapshots, in.DBSnapshotIdentifier, in.Tags)
	p.Keys.Add(keyBackupTarget, backupTarget)
	if len(in.Tags) > 0 {
		return
	}
	if source := p.instance(in.DBInstanceIdentifier); value(source.CopyTagsToSnapshot) {
		p.inheritTags(p.arn(snapshots, in.DBSnapshotIdentifier), source.TagList)
	}
}

func planCreateClusterSnapshot(p *accessPlan, in *api.CreateDBClusterSnapshotMessage) {
	p.on(clusters, in.DBClusterIdentifier)
	p.create(clusterSnapshots, in.DBClusterSnapshotIdentifier, in.Tags)
	if len(in.Tags) > 0 {
		return
	}
	if source := p.cluster(in.DBClusterIdentifier); value(source.CopyTagsToSnapshot) {
		p.inheritTags(p.arn(clusterSnapshots, in.DBClusterSnapshotIdentifier), source.TagList)
	}
}

func planCopySnapshot(p *accessPlan, in *api.CopyDBSnapshotMessage) {
	p.create(snapshots, in.TargetDBSnapshotIdentifier, in.Tags)
	p.on(snapshots, in.SourceDBSnapshotIdentifier)
	p.Keys.Add("rds:CopyOptionGroup", strconv.FormatBool(value(in.CopyOptionGroup)))
	if len(in.Tags) == 0 && value(in.CopyTags) {
		source := p.arn(snapshots, in.SourceDBSnapshotIdentifier)
		p.inheritTags(p.arn(snapshots, in.TargetDBSnapshotIdentifier), p.tags(source)[source])
	}
}

func (p *accessPlan) addRequestTags(tags []api.Tag) {
	for _, tag := range tags {
		p.Keys.AddTag(keyRequestTag, value(tag.Key), value(tag.Value))
	}
}

// inheritTags adds the permission to give a new snapshot the tags of its source.
func (p *accessPlan) inheritTags(arn string, tags []api.Tag) {
	keys := aws.Keys{}
	for _, tag := range resource.WithoutStackTags(resource.TagsFrom(tags)) {
		keys.AddRequestTag(tag.Key, tag.Value)
		keys.AddTag(keyRequestTag, tag.Key, tag.Value)
	}
	if len(keys) > 0 {
		keys.Add(keyTagsFromRequest, "false")
		p.Need(actionAddTags, arn, keys)
	}
}

// planRemoveTags gives rds:req-tag the values that are removed, because the request has only their keys.
func planRemoveTags(p *accessPlan, in *api.RemoveTagsFromResourceMessage) {
	p.onARN(in.ResourceName)
	arn := p.Targets[0].ARN
	p.shareStoredKeys(func(reader *accessPlan) aws.Keys {
		keys := aws.Keys{}
		for _, tag := range reader.tags(arn)[arn] {
			if slices.Contains(in.TagKeys, value(tag.Key)) {
				keys.AddTag(keyRequestTag, value(tag.Key), value(tag.Value))
			}
		}
		return keys
	})
}
