package route53

import (
	"cmp"
	"context"
	"reflect"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
)

// Operations is the table of the operations. With a nil Service it is the metadata alone.
func Operations(s *Service) []aws.Operation {
	zone, check := about("hostedzone", "HostedZoneId"), about("healthcheck", "HealthCheckId")
	return []aws.Operation{
		operation(api.OpCreateHostedZone, s.CreateHostedZone, nil).
			WithQuota(aws.Use{Dimension: dimensionZones, Amount: 1}),
		operation(api.OpListHostedZones, s.ListHostedZones, nil),
		operation(api.OpListHostedZonesByName, s.ListHostedZonesByName, nil),
		operation(api.OpListHostedZonesByVPC, s.ListHostedZonesByVPC, nil),
		operation(api.OpGetHostedZoneCount, s.GetHostedZoneCount, nil),
		operation(api.OpGetHostedZone, s.GetHostedZone, about("hostedzone", "Id")),
		operation(api.OpUpdateHostedZoneComment, s.UpdateHostedZoneComment, about("hostedzone", "Id")),
		operation(api.OpDeleteHostedZone, s.DeleteHostedZone, about("hostedzone", "Id")),
		operation(api.OpGetChange, s.GetChange, about("change", "Id")),
		operation(api.OpGetHostedZoneLimit, s.GetHostedZoneLimit, zone),
		aws.WithConditions(operation(api.OpChangeResourceRecordSets, s.ChangeResourceRecordSets, zone), changeConditions),
		operation(api.OpListResourceRecordSets, s.ListResourceRecordSets, zone),
		operation(api.OpTestDNSAnswer, s.TestDNSAnswer, zone),
		operation(api.OpAssociateVPCWithHostedZone, s.AssociateVPCWithHostedZone, zone),
		operation(api.OpDisassociateVPCFromHostedZone, s.DisassociateVPCFromHostedZone, zone),
		operation(api.OpCreateVPCAssociationAuthorization, s.CreateVPCAssociationAuthorization, zone),
		operation(api.OpDeleteVPCAssociationAuthorization, s.DeleteVPCAssociationAuthorization, zone),
		operation(api.OpListVPCAssociationAuthorizations, s.ListVPCAssociationAuthorizations, zone),
		operation(api.OpGetDNSSEC, s.GetDNSSEC, zone),
		operation(api.OpEnableHostedZoneDNSSEC, s.EnableHostedZoneDNSSEC, zone),
		operation(api.OpDisableHostedZoneDNSSEC, s.DisableHostedZoneDNSSEC, zone),
		operation(api.OpCreateKeySigningKey, s.CreateKeySigningKey, zone),
		operation(api.OpActivateKeySigningKey, s.ActivateKeySigningKey, zone),
		operation(api.OpDeactivateKeySigningKey, s.DeactivateKeySigningKey, zone),
		operation(api.OpDeleteKeySigningKey, s.DeleteKeySigningKey, zone),
		operation(api.OpCreateQueryLoggingConfig, s.CreateQueryLoggingConfig, zone),
		operation(api.OpListQueryLoggingConfigs, s.ListQueryLoggingConfigs, zone),
		operation(api.OpGetQueryLoggingConfig, s.GetQueryLoggingConfig, about("queryloggingconfig", "Id")),
		operation(api.OpDeleteQueryLoggingConfig, s.DeleteQueryLoggingConfig, about("queryloggingconfig", "Id")),
		operation(api.OpCreateHealthCheck, s.CreateHealthCheck, nil).
			WithQuota(aws.Use{Dimension: dimensionChecks, Amount: 1}),
		operation(api.OpListHealthChecks, s.ListHealthChecks, nil),
		operation(api.OpGetHealthCheckCount, s.GetHealthCheckCount, nil),
		operation(api.OpGetHealthCheck, s.GetHealthCheck, check),
		operation(api.OpUpdateHealthCheck, s.UpdateHealthCheck, check),
		operation(api.OpDeleteHealthCheck, s.DeleteHealthCheck, check),
		operation(api.OpGetHealthCheckStatus, s.GetHealthCheckStatus, check),
		operation(api.OpGetHealthCheckLastFailureReason, s.GetHealthCheckLastFailureReason, check),
		operation(api.OpCreateCidrCollection, s.CreateCidrCollection, nil),
		operation(api.OpListCidrCollections, s.ListCidrCollections, nil),
		operation(api.OpChangeCidrCollection, s.ChangeCidrCollection, about("cidrcollection", "Id")),
		operation(api.OpDeleteCidrCollection, s.DeleteCidrCollection, about("cidrcollection", "Id")),
		operation(api.OpListCidrLocations, s.ListCidrLocations, about("cidrcollection", "CollectionId")),
		operation(api.OpListCidrBlocks, s.ListCidrBlocks, about("cidrcollection", "CollectionId")),
		operation(api.OpCreateReusableDelegationSet, s.CreateReusableDelegationSet, nil),
		operation(api.OpListReusableDelegationSets, s.ListReusableDelegationSets, nil),
		operation(api.OpGetReusableDelegationSet, s.GetReusableDelegationSet, about("delegationset", "Id")),
		operation(api.OpDeleteReusableDelegationSet, s.DeleteReusableDelegationSet, about("delegationset", "Id")),
		operation(api.OpChangeTagsForResource, s.ChangeTagsForResource, taggedARNs),
		operation(api.OpListTagsForResource, s.ListTagsForResource, taggedARNs),
		operation(api.OpListTagsForResources, s.ListTagsForResources, taggedARNs),
	}
}

func operation[In, Out any](name string, handler func(context.Context, *aws.Call, In) (Out, error),
	resources func(*aws.Call, any) []string) aws.Operation {
	reads := strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "List") || name == api.OpTestDNSAnswer
	op := aws.NewOperation(api.Service, name, !reads, nil, handler)
	op.Resources, op.ARN = resources, arnOfID
	if strings.Contains(name, "VPC") || name == api.OpCreateHostedZone {
		op.Conditions = vpcConditions
	}
	return op
}

// member returns a member of a request, or the zero value if it has none of that name.
func member[T any](in any, name string) (found T) {
	if field := reflect.ValueOf(in).Elem().FieldByName(name); field.IsValid() {
		return field.Interface().(T)
	}
	return found
}

func arnOf(kind, id string) string {
	return aws.ARN{Service: api.Service, Resource: kind + "/" + id}.String()
}

// arnOfID is the ARN of what an answer calls "/hostedzone/Z1" or "/change/C1", "" for other ids.
func arnOfID(_ *aws.Call, id string) string {
	if strings.HasPrefix(id, zonePrefix) || strings.HasPrefix(id, changePrefix) {
		return aws.ARN{Service: api.Service, Resource: id[1:]}.String()
	}
	return ""
}

// arns are the ARNs of resources of a kind, given by id with or without the prefix. One that cannot
// be an id gives none and is refused by the handler.
func arns(kind string, ids ...string) []string {
	var out []string
	for _, id := range ids {
		if bare := strings.TrimPrefix(id, "/"+kind+"/"); idPattern.MatchString(bare) {
			out = append(out, arnOf(kind, bare))
		}
	}
	return out
}

// about makes the Resources function of an operation on the one resource whose id is in a member.
func about(kind, name string) func(*aws.Call, any) []string {
	return func(_ *aws.Call, in any) []string { return arns(kind, value(member[*string](in, name))) }
}

// vpcConditions is the condition key with which policies limit the VPCs of private zones. The region may be left out
// of a request, which must not get it past a Deny.
func vpcConditions(call *aws.Call, in any) map[string][]string {
	vpc := cmp.Or(member[*api.VPC](in, "VPC"),
		&api.VPC{VPCId: member[*string](in, "VPCId"), VPCRegion: member[*string](in, "VPCRegion")})
	if vpc.VPCId == nil {
		return nil
	}
	region := cmp.Or(value(vpc.VPCRegion), call.Region)
	return map[string][]string{"route53:VPCs": {"VPCId=" + *vpc.VPCId + ",VPCRegion=" + region}}
}

// changeConditions are the condition keys with which policies let somebody change some records of a zone only, as
// ACME clients have them. Without the keys, ForAllValues would allow any.
func changeConditions(_ *aws.Call, in *api.ChangeResourceRecordSetsRequest) map[string][]string {
	var names, types, actions []string
	for _, c := range value(in.ChangeBatch).Changes {
		set := value(c.ResourceRecordSet)
		name, fault := canonicalName(value(set.Name))
		if fault != nil { // the handler refuses it
			name = value(set.Name)
		}
		names = append(names, strings.TrimSuffix(name, "."))
		types, actions = append(types, value(set.Type)), append(actions, value(c.Action))
	}
	const prefix = "route53:ChangeResourceRecordSets"
	return map[string][]string{prefix + "NormalizedRecordNames": names, prefix + "RecordTypes": types, prefix + "Actions": actions}
}

func taggedARNs(_ *aws.Call, in any) []string {
	ids := append([]string{value(member[*string](in, "ResourceId"))}, member[[]string](in, "ResourceIds")...)
	return arns(value(member[*string](in, "ResourceType")), ids...)
}
