package cloudmap

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const signingName = api.SigningName

func (s *Service) operations() []aws.Operation {
	byNamespace, byService, inService := by(kindNamespace, "Id"), by(kindService, "Id"), by(kindService, "ServiceId")
	byARN := func(_ *aws.Call, in any) string { return resource.Member(in, "ResourceARN") }
	oneNamespace := aws.Use{Dimension: namespacesQuota, Amount: 1}
	return []aws.Operation{
		aws.WithPermissions(op("CreatePrivateDnsNamespace", true, nil, s.CreatePrivateDnsNamespace), namespaceNeeds).
			WithQuota(oneNamespace),
		aws.WithPermissions(op("CreatePublicDnsNamespace", true, nil, s.CreatePublicDnsNamespace), publicNeeds).
			WithQuota(oneNamespace),
		aws.WithPermissions(op("CreateHttpNamespace", true, nil, s.CreateHttpNamespace), httpNeeds).
			WithQuota(oneNamespace),
		op("GetNamespace", false, byNamespace, s.GetNamespace),
		op("ListNamespaces", false, nil, s.ListNamespaces),
		op("UpdatePrivateDnsNamespace", true, byNamespace, s.UpdatePrivateDnsNamespace),
		op("UpdatePublicDnsNamespace", true, byNamespace, s.UpdatePublicDnsNamespace),
		op("UpdateHttpNamespace", true, byNamespace, s.UpdateHttpNamespace),
		op("DeleteNamespace", true, byNamespace, s.DeleteNamespace),
		aws.WithPlan(op("CreateService", true, nil, s.CreateService), planCreateService).
			WithQuota(aws.Use{Dimension: servicesQuota, Amount: 1}),
		op("GetService", false, byService, s.GetService),
		op("ListServices", false, nil, s.ListServices),
		withCreator(op("UpdateService", true, byService, s.UpdateService)),
		withCreator(op("DeleteService", true, byService, s.DeleteService)),
		withCreator(op("RegisterInstance", true, inService, s.RegisterInstance)),
		withCreator(op("DeregisterInstance", true, inService, s.DeregisterInstance)),
		op("GetInstance", false, inService, s.GetInstance),
		op("ListInstances", false, inService, s.ListInstances),
		op("GetInstancesHealthStatus", false, inService, s.GetInstancesHealthStatus),
		withCreator(op("UpdateInstanceCustomHealthStatus", true, inService, s.UpdateInstanceCustomHealthStatus)),
		aws.WithPlan(op("DiscoverInstances", false, nil, s.DiscoverInstances), planDiscovery),
		aws.WithPlan(op("GetOperation", false, nil, s.GetOperation), planGetOperation),
		op("TagResource", true, byARN, s.TagResource),
		op("UntagResource", true, byARN, s.UntagResource),
		op("ListTagsForResource", false, byARN, s.ListTagsForResource),
	}
}

// op is an operation about the resource of an ARN, or about none.
func op[In, Out any](name string, mutating bool, arn func(*aws.Call, any) string,
	handle func(context.Context, *aws.Call, In) (Out, error)) aws.Operation {
	o := aws.NewOperation(signingName, name, mutating, nil, func(ctx context.Context, call *aws.Call, in In) (Out, error) {
		out, err := handle(ctx, call, in)
		return out, resource.StoreError(signingName, err)
	})
	if arn != nil {
		o.Resources = func(call *aws.Call, in any) []string { return []string{arn(call, in)} }
		o.Conditions = func(call *aws.Call, in any) map[string][]string {
			named := arn(call, in)
			if strings.Contains(named, ":service/") {
				return aws.Keys{keyServiceARN: {named}}
			}
			return aws.Keys{keyNamespaceARN: {named}}
		}
	}
	return o
}

func by(kind, name string) func(*aws.Call, any) string {
	return func(call *aws.Call, in any) string {
		return arnOf(call, kind, resource.Member(in, name))
	}
}

func tagNeeds(tags []api.Tag) []aws.Permission {
	if len(tags) == 0 {
		return nil
	}
	return []aws.Permission{{Action: signingName + ":TagResource", Resource: "*"}}
}

// namespaceNeeds include a zone, because a namespace can hide any domain from its VPC.
func namespaceNeeds(call *aws.Call, in *api.CreatePrivateDnsNamespaceRequest) []aws.Permission {
	return append(tagNeeds(in.Tags), aws.Permission{Action: "route53:CreateHostedZone", Resource: "*",
		Conditions: map[string][]string{"route53:VPCs": {"VPCId=" + resource.Value(in.Vpc) + ",VPCRegion=" + call.Region}}})
}

func publicNeeds(_ *aws.Call, in *api.CreatePublicDnsNamespaceRequest) []aws.Permission {
	return append(tagNeeds(in.Tags), aws.Permission{Action: "route53:CreateHostedZone", Resource: "*"})
}

func httpNeeds(_ *aws.Call, in *api.CreateHttpNamespaceRequest) []aws.Permission {
	return tagNeeds(in.Tags)
}
