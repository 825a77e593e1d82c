package rds

import (
	"maps"
	"strconv"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	tagging "github.com/mulgadc/spinifex/foundation/aws/api/resourcegroupstaggingapi"
)

const (
	keyBackupTarget    = "rds:BackupTarget"
	keyEncrypted       = "rds:StorageEncrypted"
	keyManaged         = "rds:ManageMasterUserPassword"
	keyMultiAZ         = "rds:MultiAz"
	keyName            = "rds:DatabaseName"
	keyPiops           = "rds:Piops"
	keyRequestTag      = "rds:req-tag/"
	keyTagsFromRequest = "rds:TagsFromRequest"

	// backupTarget is the only BackupTarget that the handlers accept.
	backupTarget = "region"
)

// instanceKeys returns the condition keys of the resource type db, without its tags.
func instanceKeys(i api.DBInstance) aws.Keys {
	keys := aws.Keys{
		"rds:Vpc":    {"true"},
		keyEncrypted: {strconv.FormatBool(value(i.StorageEncrypted))},
		keyMultiAZ:   {strconv.FormatBool(value(i.MultiAZ))},
		keyPiops:     {strconv.Itoa(int(value(i.Iops)))},
	}
	stored := databaseInput{class: i.DBInstanceClass, engine: i.Engine, dbName: i.DBName, storage: i.AllocatedStorage}
	stored.setKeys(keys)
	return keys
}

// storedKeys implements aws.Plan.StoredKeys: the settings of instances, and tags under keys such as rds:db-tag.
func (p *accessPlan) storedKeys(arns []string) (map[string]aws.Keys, error) {
	reader := &accessPlan{Plan: p.Plan}
	tags := reader.tags(arns...)
	all := map[string]aws.Keys{}
	for _, arn := range arns {
		all[arn] = aws.Keys{}
		n, name, err := parseARN(p.Call, arn)
		if err != nil || n == clusterEndpoints { // AWS has no key for the tags of endpoints
			continue
		}
		if n == instances {
			if i := reader.instance(&name); i.DBInstanceArn != nil {
				all[arn] = instanceKeys(i)
			}
		}
		for _, tag := range tags[arn] {
			all[arn].AddTag("rds:"+n.arnType+"-tag/", value(tag.Key), value(tag.Value))
		}
	}
	return all, reader.err
}

// shareStoredKeys gives every resource further keys, which are read only if a policy needs them.
func (p *accessPlan) shareStoredKeys(read func(reader *accessPlan) aws.Keys) {
	p.StoredKeys = func(arns []string) (map[string]aws.Keys, error) {
		all, err := p.storedKeys(arns)
		if err != nil {
			return nil, err
		}
		reader := &accessPlan{Plan: p.Plan}
		shared := read(reader)
		for _, keys := range all {
			maps.Copy(keys, shared)
		}
		return all, reader.err
	}
}

// tags returns the tags of resources, by ARN.
func (p *accessPlan) tags(arns ...string) map[string][]api.Tag {
	out := lookup[tagging.GetResourcesOutput](p, tagging.Service, tagging.OpGetResources,
		&tagging.GetResourcesInput{ResourceARNList: arns})
	all := map[string][]api.Tag{}
	for _, found := range out.ResourceTagMappingList {
		for _, tag := range found.Tags {
			all[*found.ResourceARN] = append(all[*found.ResourceARN], api.Tag{Key: tag.Key, Value: tag.Value})
		}
	}
	return all
}

// sole returns the item of a list that has at most one, or the zero value.
func sole[T any](items []T) (item T) {
	if len(items) > 0 {
		return items[0]
	}
	return item
}

// instance describes an instance. The result is empty if there is none.
func (p *accessPlan) instance(identifier *string) api.DBInstance {
	name := instances.name(p.Call, identifier)
	if name == "" {
		return api.DBInstance{}
	}
	in := &api.DescribeDBInstancesMessage{DBInstanceIdentifier: &name}
	return sole(lookup[api.DBInstanceMessage](p, signingName, api.OpDescribeDBInstances, in).DBInstances)
}

// cluster describes a cluster. The result is empty if there is none.
func (p *accessPlan) cluster(identifier *string) api.DBCluster {
	name := clusters.name(p.Call, identifier)
	if name == "" {
		return api.DBCluster{}
	}
	in := &api.DescribeDBClustersMessage{DBClusterIdentifier: &name}
	return sole(lookup[api.DBClusterMessage](p, signingName, api.OpDescribeDBClusters, in).DBClusters)
}

// defaultVPCIsPublic reports whether the default VPC has an internet gateway, which makes instances public by default.
func (p *accessPlan) defaultVPCIsPublic() bool {
	isDefault := []ec2.Filter{{Name: new("is-default"), Values: []string{"true"}}}
	vpcs := lookup[ec2.DescribeVpcsResult](p, ec2.Service, ec2.OpDescribeVpcs,
		&ec2.DescribeVpcsRequest{Filters: isDefault})
	if len(vpcs.Vpcs) == 0 {
		return false
	}
	attached := []ec2.Filter{{Name: new("attachment.vpc-id"), Values: []string{*vpcs.Vpcs[0].VpcId}}}
	gateways := lookup[ec2.DescribeInternetGatewaysResult](p, ec2.Service, ec2.OpDescribeInternetGateways,
		&ec2.DescribeInternetGatewaysRequest{Filters: attached})
	return len(gateways.InternetGateways) > 0
}
