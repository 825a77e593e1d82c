package instance

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/ec2/vpc"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// defaultInstanceType is AWS's default for a launch that specifies no type.
const defaultInstanceType = "m1.small"

// instanceType is a machine size with the name of an AWS instance type.
type instanceType struct {
	name, architecture string
	vcpus              int32
	memoryMiB          int64
}

func findInstanceType(name string) (instanceType, error) {
	for _, t := range instanceTypes() {
		if t.name == name {
			return t, nil
		}
	}
	return instanceType{},
		core.InvalidValue("InstanceType", name, "DescribeInstanceTypes lists the types of this cloud.")
}

// typeOf returns the type of an instance as its record has it.
func typeOf(i *ec2api.Instance) instanceType {
	return instanceType{i.Type, i.Architecture, i.VCPUs, i.MemoryMiB}
}

func (t instanceType) resources() machinesapi.Resources {
	return machinesapi.Resources{MilliCPU: int64(t.vcpus) * 1000, Memory: t.memoryMiB << 20}
}

// apply sets the type of an instance, and resets CPU options that do not fit it.
func (t instanceType) apply(i *ec2api.Instance) error {
	if t.architecture != i.Architecture {
		return aws.Errorf("InvalidParameterValue", "The architecture '%s' of the specified instance type does not "+
			"match the architecture '%s' of the specified AMI.", t.architecture, i.Architecture)
	}
	i.Type = t.name
	i.VCPUs = t.vcpus
	i.MemoryMiB = t.memoryMiB
	if activeVCPUs(i) > t.vcpus || i.Options.ThreadsPerCore > t.maxThreadsPerCore() {
		i.Options.Cores, i.Options.ThreadsPerCore = 0, 0
	}
	if t.burstable() {
		i.CPUCredits = cmp.Or(i.CPUCredits,
			*choose(strings.HasPrefix(t.name, "t2."), standardCredits, unlimitedCredits))
	} else {
		i.CPUCredits = ""
	}
	return nil
}

// runsOn reports whether a node could run the type if it were empty.
func (t instanceType) runsOn(n machinesapi.Node) bool {
	return len(n.Drivers) > 0 && (n.Arch == "arm64") == (t.architecture == api.ArchitectureTypeArm64) &&
		int64(t.vcpus)*1000 <= n.Largest.MilliCPU && t.memoryMiB<<20 <= n.Largest.Memory
}

func (t instanceType) info(offered bool) api.InstanceTypeInfo {
	return api.InstanceTypeInfo{
		InstanceType:                  new(t.name),
		AutoRecoverySupported:         new(true),
		BareMetal:                     new(false),
		BurstablePerformanceSupported: new(t.burstable()),
		CurrentGeneration:             new(!t.previousGeneration()),
		DedicatedHostsSupported:       new(false),
		FreeTierEligible:              new(false),
		HibernationSupported:          new(false),
		InstanceStorageSupported:      new(false),
		SupportedInRegion:             &offered,
		EbsInfo: &api.EbsInfo{
			EbsOptimizedSupport:   new("default"),
			EncryptionSupport:     new("supported"),
			NvmeSupport:           new("unsupported"),
			MaximumEbsAttachments: new(int32(volume.MaxAttached)),
		},
		MemoryInfo: &api.MemoryInfo{SizeInMiB: new(t.memoryMiB)},
		NetworkInfo: &api.NetworkInfo{
			DefaultNetworkCardIndex:      new(int32(0)),
			EfaSupported:                 new(false),
			EnaSupport:                   new("unsupported"),
			EncryptionInTransitSupported: new(false),
			Ipv4AddressesPerInterface:    new(int32(vpc.MaxAddresses)),
			Ipv6AddressesPerInterface:    new(int32(vpc.MaxAddresses)),
			Ipv6Supported:                new(true),
			MaximumNetworkCards:          new(int32(1)),
			MaximumNetworkInterfaces:     new(int32(vpc.MaxInterfaces)),
		},
		PlacementGroupInfo:           &api.PlacementGroupInfo{SupportedStrategies: api.PlacementStrategyValues()},
		ProcessorInfo:                &api.ProcessorInfo{SupportedArchitectures: []string{t.architecture}},
		SupportedRootDeviceTypes:     []string{"ebs"},
		SupportedUsageClasses:        []string{"on-demand", "spot"},
		SupportedVirtualizationTypes: []string{"hvm"},
		VCpuInfo: &api.VCpuInfo{
			DefaultCores:          new(t.vcpus),
			DefaultThreadsPerCore: new(int32(1)),
			DefaultVCpus:          new(t.vcpus),
			ValidCores:            oneTo(t.vcpus),
			ValidThreadsPerCore:   oneTo(t.maxThreadsPerCore()),
		},
	}
}

func oneTo(last int32) []int32 {
	numbers := make([]int32, last)
	for i := range last {
		numbers[i] = i + 1
	}
	return numbers
}

// DescribeInstanceTypes lists the types that fit on at least one node. It describes a named type even if it does not
// fit, because Terraform looks up the type of every instance that it reads.
func (s *Service) DescribeInstanceTypes(ctx context.Context, call *aws.Call,
	in *api.DescribeInstanceTypesRequest) (*api.DescribeInstanceTypesResult, error) {
	nodes, err := s.deps.Machines.Nodes(ctx)
	if err != nil {
		return nil, machineError(err)
	}
	all := []api.InstanceTypeInfo{}
	for _, t := range instanceTypes() {
		offered := slices.ContainsFunc(nodes, t.runsOn)
		if offered || len(in.InstanceTypes) > 0 || resource.Value(in.IncludeUnsupportedInRegion) {
			all = append(all, t.info(offered))
		}
	}
	l := resource.Listing[api.InstanceTypeInfo]{
		Operation: api.OpDescribeInstanceTypes,
		ID:        func(t *api.InstanceTypeInfo) string { return *t.InstanceType },
		Missing: resource.Kind{
			NotFound: "InvalidInstanceType",
			Absent:   "The following supplied instance types do not exist: [%s]",
		}.Missing,
		Members: `instance-type=InstanceType auto-recovery-supported=AutoRecoverySupported bare-metal=BareMetal
			burstable-performance-supported=BurstablePerformanceSupported current-generation=CurrentGeneration
			dedicated-hosts-supported=DedicatedHostsSupported free-tier-eligible=FreeTierEligible hypervisor=Hypervisor
			hibernation-supported=HibernationSupported instance-storage-supported=InstanceStorageSupported
			ebs-info.ebs-optimized-support=EbsInfo.EbsOptimizedSupport ebs-info.nvme-support=EbsInfo.NvmeSupport
			ebs-info.encryption-support=EbsInfo.EncryptionSupport memory-info.size-in-mib=MemoryInfo.SizeInMiB
			network-info.efa-supported=NetworkInfo.EfaSupported network-info.ena-support=NetworkInfo.EnaSupport
			network-info.ipv6-supported=NetworkInfo.Ipv6Supported supported-boot-mode=SupportedBootModes
			network-info.maximum-network-interfaces=NetworkInfo.MaximumNetworkInterfaces
			processor-info.supported-architecture=ProcessorInfo.SupportedArchitectures
			supported-root-device-type=SupportedRootDeviceTypes supported-usage-class=SupportedUsageClasses
			supported-virtualization-type=SupportedVirtualizationTypes vcpu-info.default-cores=VCpuInfo.DefaultCores
			vcpu-info.default-threads-per-core=VCpuInfo.DefaultThreadsPerCore
			vcpu-info.default-vcpus=VCpuInfo.DefaultVCpus`,
	}
	query := core.Query{IDs: in.InstanceTypes, Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, l, query, all)
	return &api.DescribeInstanceTypesResult{InstanceTypes: page, NextToken: next}, err
}

// DescribeInstanceTypeOfferings lists the types that some node is large enough for. Every node serves every zone.
func (s *Service) DescribeInstanceTypeOfferings(ctx context.Context, call *aws.Call,
	in *api.DescribeInstanceTypeOfferingsRequest) (*api.DescribeInstanceTypeOfferingsResult, error) {
	nodes, err := s.deps.Machines.Nodes(ctx)
	if err != nil {
		return nil, machineError(err)
	}
	if isLaunchZoneQuery(in.Filters) {
		return s.describeLaunchZone(ctx, call, in.Filters[0].Values[0], nodes)
	}
	kind := cmp.Or(resource.Value(in.LocationType), api.LocationTypeRegion)
	var locations []string
	switch kind {
	case api.LocationTypeRegion:
		locations = []string{s.region.Name}
	case api.LocationTypeAvailabilityZone:
		locations = s.region.Zones()
	case api.LocationTypeAvailabilityZoneId:
		for _, zone := range s.region.Zones() {
			locations = append(locations, s.region.ZoneID(zone))
		}
	}
	all := []api.InstanceTypeOffering{}
	for _, t := range instanceTypes() {
		if !slices.ContainsFunc(nodes, t.runsOn) {
			continue
		}
		for _, location := range locations {
			all = append(all, api.InstanceTypeOffering{InstanceType: &t.name, Location: &location, LocationType: &kind})
		}
	}
	l := resource.Listing[api.InstanceTypeOffering]{
		Operation: api.OpDescribeInstanceTypeOfferings,
		Members:   "instance-type=InstanceType location=Location",
		ID:        func(o *api.InstanceTypeOffering) string { return *o.InstanceType + " " + *o.Location },
	}
	query := core.Query{Filters: in.Filters, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, l, query, all)
	return &api.DescribeInstanceTypeOfferingsResult{InstanceTypeOfferings: page, NextToken: next}, err
}
