package ec2

import (
	"cmp"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Dimensions of the quotas.
const (
	dimensionVPCs       = "ec2.vpcs"
	dimensionVCPUs      = "ec2.vcpus"
	dimensionKeyPairs   = "ec2.key-pairs"
	dimensionSubnets    = "ec2.subnets"
	dimensionElasticIPs = "ec2.elastic-ips"
	dimensionInterfaces = "ec2.network-interfaces"

	dimensionInternetGateways = "ec2.internet-gateways"
	dimensionSecurityGroups   = "ec2.security-groups"
	dimensionPrefixLists      = "ec2.prefix-lists"
)

// Quotas are what an account may have of this service.
func Quotas() []quotaapi.Kind {
	denied := func(code, what string) func(int64) *aws.Error {
		return func(limit int64) *aws.Error {
			return aws.Errorf(code, "The maximum number of %s has been reached: the account limit is %d.", what, limit)
		}
	}
	return append([]quotaapi.Kind{
		{
			Dimension: dimensionVPCs, Service: "vpc", Code: "L-F678F1CE", Title: "VPCs per Region", Default: 5,
			Bucket: ec2api.Bucket, Token: ec2api.KindVPC, Denied: denied("VpcLimitExceeded", "VPCs"),
		},
		{
			Dimension: dimensionSubnets, Service: "vpc", Code: "L-407747CB", Title: "Subnets of all VPCs",
			Default: 1000,
			Bucket:  ec2api.Bucket, Token: ec2api.KindSubnet, Denied: denied("SubnetLimitExceeded", "subnets"),
		},
		{
			Dimension: dimensionElasticIPs, Service: "ec2", Code: "L-0263D0A3", Title: "EC2-VPC Elastic IPs",
			Default: 5,
			Bucket:  ec2api.Bucket, Token: ec2api.KindElasticIP, Denied: denied("AddressLimitExceeded", "addresses"),
		},
		{
			Dimension: dimensionInterfaces, Service: "vpc", Code: "L-DF5E4CA3", Title: "Network interfaces per Region",
			Default: 5000,
			Bucket:  ec2api.Bucket, Token: ec2api.KindInterface,
			Denied: denied("NetworkInterfaceLimitExceeded", "network interfaces"),
		},
		{
			Dimension: dimensionInternetGateways, Service: "vpc", Code: "L-A4707A72",
			Title: "Internet gateways per Region", Default: 5,
			Bucket: ec2api.Bucket, Token: ec2api.KindInternetGateway,
			Denied: denied("InternetGatewayLimitExceeded", "internet gateways"),
		},
		{
			Dimension: dimensionSecurityGroups, Service: "vpc", Code: "L-E79EC296",
			Title: "VPC security groups per Region", Default: 2500,
			Bucket: ec2api.Bucket, Token: ec2api.KindSecurityGroup,
			Denied: denied("SecurityGroupLimitExceeded", "security groups"),
		},
		{
			Dimension: dimensionVCPUs, Service: "ec2", Code: "L-1216C47A", Default: 5,
			Title:  "Running On-Demand Standard (A, C, D, H, I, M, R, T, Z) instances",
			Bucket: ec2api.Bucket, Token: ec2api.KindInstance, Amount: runningVCPUs,
			Denied: denied("VcpuLimitExceeded", "vCPUs of running instances"),
		},
		{
			Dimension: dimensionKeyPairs, Service: "ec2", Title: "Key pairs per Region", Default: 5000,
			Bucket: ec2api.Bucket, Token: ec2api.KindKeyPair, Denied: denied("KeyPairLimitExceeded", "key pairs"),
		},
		{
			Dimension: dimensionPrefixLists, Service: "vpc", Title: "Prefix lists per Region", Default: 100,
			Bucket: ec2api.Bucket, Token: ec2api.KindPrefixList, Denied: denied(codeLimit, "prefix lists"),
		},
	}, storageQuotas()...)
}

// codeLimit is the code of limits that have none of their own.
const codeLimit = "ResourceLimitExceeded"

// ceilings are what an account may have whatever its quotas: every node has all records in memory, and none may take
// the place of everybody else's.
type ceilings struct {
	records    int // of one kind
	interfaces int
	size       int // bytes of all records together
}

func defaultCeilings() ceilings { return ceilings{records: 10_000, interfaces: 50_000, size: 64 << 20} }

// limitCode is the code of the answer to a resource too many.
func limitCode(kind string) string {
	for _, k := range Quotas() {
		if k.Token == kind {
			return k.Denied(0).Code
		}
	}
	codes := map[string]string{
		ec2api.KindEndpoint: "VpcEndpointLimitExceeded", ec2api.KindRouteTable: "RouteTableLimitExceeded",
		ec2api.KindNetworkACL: "NetworkAclLimitExceeded",
		ec2api.KindNATGateway: "NatGatewayLimitExceeded", ec2api.KindFlowLog: "FlowLogsLimitExceeded",
	}
	return cmp.Or(codes[kind], codeLimit)
}

// within refuses a change by which an account comes to have more than any account may.
func (c *change) within(before *records.Snapshot) error {
	for _, r := range kinds() {
		most := c.s.ceilings.records
		if r.Record == ec2api.KindInterface {
			most = c.s.ceilings.interfaces
		}
		if n := c.records.Len(r.Record); r.Record != "" && n > most && n > before.Len(r.Record) {
			return aws.Errorf(limitCode(r.Record),
				"The account has reached the maximum number of resources of type %s: %d.", r.Type, most)
		}
	}
	if c.records.Size() > c.s.ceilings.size && c.records.Size() > before.Size() {
		return aws.Errorf(codeLimit,
			"The account's resources exceed the size limit of %d bytes. Delete some resources, or remove tags "+
				"and entries from them.", c.s.ceilings.size)
	}
	return nil
}
