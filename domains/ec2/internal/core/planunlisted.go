package core

import (
	"maps"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// dropUnlisted removes the keys that a resource has elsewhere, but that AWS's service authorization reference does not
// list for this operation. A key's presence changes the result of negated and IfExists conditions.
func (p *Planner) dropUnlisted(arn string, keys aws.Keys) {
	if p.operation == api.OpDeleteTags {
		maps.DeleteFunc(keys, func(name string, _ []string) bool { return !strings.Contains(name, ":ResourceTag/") })
		return
	}
	typ, _ := SplitARN(arn)
	for _, name := range unlistedKeys(p.operation, typ) {
		delete(keys, name)
	}
	if typ == api.ResourceTypeSnapshot && !listsSnapshotEncryption(p.operation) {
		delete(keys, "ec2:Encrypted")
	}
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
	case use{api.OpCopyImage, api.ResourceTypeSnapshot},
		use{api.OpCreateVolume, api.ResourceTypeSnapshot}:
		return []string{"ec2:SnapshotID"}
	case use{api.OpCreateFlowLogs, api.ResourceTypeSubnet}:
		return []string{"ec2:AvailabilityZoneId"}
	case use{api.OpCreateImage, api.ResourceTypeSnapshot}:
		return []string{"ec2:Owner"}
	case use{api.OpCreateKeyPair, api.ResourceTypeKeyPair},
		use{api.OpImportKeyPair, api.ResourceTypeKeyPair}:
		return []string{"ec2:KeyPairName"}
	case use{api.OpCreateSnapshot, api.ResourceTypeVolume}:
		return []string{"ec2:AvailabilityZone", "ec2:ParentSnapshot"}
	case use{api.OpCreateTags, api.ResourceTypeVpcEndpoint}:
		return []string{"ec2:VpceServiceName", "ec2:VpceServiceRegion"}
	case use{api.OpModifyVpcEndpoint, api.ResourceTypeRouteTable}:
		return []string{"ec2:Vpc"}
	case use{api.OpCreateVpcEndpoint, api.ResourceTypeSubnet}: // ec2:Vpc is unlisted too, but AWS's policies test it
		return []string{"ec2:AvailabilityZone", "ec2:AvailabilityZoneId"}
	case use{api.OpCreateVpcEndpoint, api.ResourceTypeVpc}:
		return []string{"ec2:Tenancy"}
	case use{api.OpModifyVpcEndpoint, api.ResourceTypeVpcEndpoint}:
		return []string{"ec2:VpceServiceName"}
	case use{api.OpRequestSpotInstances, api.ResourceTypeNetworkInterface}:
		return []string{"ec2:AssociatePublicIpAddress"}
	case use{api.OpResetInstanceAttribute, api.ResourceTypeInstance}:
		return []string{"ec2:PlacementGroup"}
	case use{api.OpStartInstances, api.ResourceTypeInstance}:
		return []string{"ec2:InstanceAutoRecovery", "ec2:InstanceMetadataTags"}
	}
	return nil
}
