package core

import (
	"maps"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// dropUnlisted removes the keys that a resource has elsewhere, but that neither AWS nor an earlier release sets for
// this operation. Their presence would change the results of policies written for either.
func (p *Planner) dropUnlisted(arn string, keys aws.Keys) {
	typ, _ := SplitARN(arn)
	if p.operation == api.OpDeleteTags {
		maps.DeleteFunc(keys, func(name string, _ []string) bool { return !keptOnDeleteTags(typ, name) })
		return
	}
	for _, name := range unlistedKeys(p.operation, typ) {
		delete(keys, name)
	}
	if typ == api.ResourceTypeSnapshot && !listsSnapshotEncryption(p.operation) {
		delete(keys, "ec2:Encrypted")
	}
}

// keptOnDeleteTags reports whether DeleteTags has a key. AWS has only the tags, but stored policies rely on the others.
func keptOnDeleteTags(typ, name string) bool {
	switch name {
	case idKey(typ), "ec2:AvailabilityZone", "ec2:Domain", "ec2:EbsOptimized", "ec2:InstanceMarketType",
		"ec2:InstanceMetadataTags", "ec2:InstanceProfile", "ec2:InstanceType", "ec2:MetadataHttpEndpoint",
		"ec2:MetadataHttpPutResponseHopLimit", "ec2:MetadataHttpTokens", "ec2:PublicIpAddress", "ec2:Subnet",
		"ec2:Tenancy", "ec2:VolumeType", "ec2:Vpc":
		return true
	case "ec2:Encrypted":
		return typ == api.ResourceTypeVolume
	case "ec2:RootDeviceType":
		return typ == api.ResourceTypeInstance
	}
	return strings.Contains(name, ":ResourceTag/")
}

func listsSnapshotEncryption(operation string) bool {
	return operation == api.OpCreateVolume || operation == api.OpCopySnapshot || operation == api.OpCreateTags ||
		operation == api.OpDescribeSnapshotAttribute
}

func unlistedKeys(operation, typ string) []string {
	type use struct{ operation, typ string }
	switch (use{operation, typ}) {
	case use{api.OpAllocateAddress, api.ResourceTypeElasticIp}:
		return []string{"ec2:AllocationId"}
	case use{api.OpCopyImage, api.ResourceTypeImage}:
		return []string{"ec2:ImageType", "ec2:Public", "ec2:RootDeviceType"}
	case use{api.OpCopyImage, api.ResourceTypeSnapshot}:
		return []string{"ec2:SnapshotID"}
	case use{api.OpCreateFlowLogs, api.ResourceTypeSubnet}:
		return []string{"ec2:AvailabilityZoneId"}
	case use{api.OpCreateImage, api.ResourceTypeSnapshot}:
		return []string{"ec2:Owner"}
	case use{api.OpCreateSnapshot, api.ResourceTypeVolume}:
		return []string{"ec2:ParentSnapshot"}
	case use{api.OpCreateTags, api.ResourceTypeVpcEndpoint}:
		return []string{"ec2:VpceServiceName", "ec2:VpceServiceRegion"}
	case use{api.OpCreateVpcEndpoint, api.ResourceTypeSubnet}: // ec2:Vpc is unlisted too, but AWS's policies test it
		return []string{"ec2:AvailabilityZoneId"}
	case use{api.OpModifyVpcEndpoint, api.ResourceTypeVpcEndpoint}:
		return []string{"ec2:VpceServiceName"}
	case use{api.OpResetInstanceAttribute, api.ResourceTypeInstance}:
		return []string{"ec2:PlacementGroup"}
	case use{api.OpStartInstances, api.ResourceTypeInstance}:
		return []string{"ec2:InstanceAutoRecovery"}
	}
	return nil
}
