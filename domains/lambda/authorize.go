package lambda

import (
	"cmp"
	"maps"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	authTypeKey    = "lambda:FunctionUrlAuthType"
	getLayerAction = "lambda:GetLayerVersion"
)

// functionARNs returns the ARN that an input names. For a malformed name it returns none, so that the call is
// authorized against "*" and the handler reports the error.
func functionARNs(call *aws.Call, in any) []string {
	name, err := nameIn(call, in)
	if err != nil {
		return nil
	}
	return []string{name.ARN()}
}

// onFunction authorizes an operation with the function's tags and the policy of the qualifier that the input names.
func onFunction(op aws.Operation) aws.Operation {
	op.Refs = func(call *aws.Call, in any) []aws.Ref {
		var refs []aws.Ref
		for _, arn := range functionARNs(call, in) {
			refs = append(refs, aws.Ref{Type: lambdaapi.FunctionType, Name: arn})
		}
		return refs
	}
	return op
}

// onLatest authorizes an update of $LATEST against the function's own ARN, however the input names it. Otherwise the
// name NAME:$LATEST would get around a policy that denies updates of the function.
func onLatest(op aws.Operation) aws.Operation {
	op.Refs = func(call *aws.Call, in any) []aws.Ref {
		name, err := nameIn(call, in)
		if err != nil {
			return nil
		}
		return []aws.Ref{{Type: lambdaapi.FunctionType, Name: name.Unqualified().ARN()}}
	}
	return op
}

// onOptionalFunction is onFunction for an operation that succeeds if the function does not exist.
func onOptionalFunction(op aws.Operation) aws.Operation {
	required := onFunction(op).Refs
	op.Refs = func(call *aws.Call, in any) []aws.Ref {
		refs := required(call, in)
		for i := range refs {
			refs[i].Optional = true
		}
		return refs
	}
	return op
}

func onTagged(op aws.Operation) aws.Operation {
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		arn := resource.Member(in, "Resource")
		return []aws.Ref{{Type: typeOf(arn), Name: arn}}
	}
	return op
}

func layerARNs(call *aws.Call, in any) []string {
	name, err := layerIn(call, in)
	if err != nil {
		return nil
	}
	return []string{name.arn()}
}

// onLayerVersion authorizes an operation with a layer version's policy. The handler reports a missing version.
func onLayerVersion(op aws.Operation) aws.Operation {
	op.Refs = func(call *aws.Call, in any) []aws.Ref {
		name, err := layerIn(call, in)
		if err != nil {
			return nil
		}
		return []aws.Ref{{Type: kindLayer, Name: name.versionARN(), Optional: true}}
	}
	return op
}

func layerByARN(_ *aws.Call, in *api.GetLayerVersionByArnRequest) []aws.Ref {
	return []aws.Ref{{Type: kindLayer, Name: *in.Arn, Action: getLayerAction}}
}

// withInputKeys adds the condition keys of the operations on permissions and URLs.
func withInputKeys(op aws.Operation) aws.Operation {
	op.Conditions = func(_ *aws.Call, in any) map[string][]string {
		keys := map[string][]string{}
		if principal := resource.Member(in, "Principal"); principal != "" {
			keys["lambda:Principal"] = []string{principal}
		}
		authType := cmp.Or(resource.Member(in, "AuthType"), resource.Member(in, "FunctionUrlAuthType"))
		if authType != "" {
			keys[authTypeKey] = []string{authType}
		}
		return keys
	}
	return op
}

func changesIn(in any) *changes {
	if create, ok := in.(*api.CreateFunctionRequest); ok {
		return creationChanges(create)
	}
	return in.(*changes)
}

// configures adds what CreateFunction and UpdateFunctionConfiguration need for the role, layers, tags and a VPC.
func configures(op aws.Operation) aws.Operation {
	op.Passes = passedRoles
	op.Needs = configurationNeeds
	op.Conditions = configurationKeys
	op.Prepare = vpcKey
	return callsAsCaller(op)
}

func passedRoles(call *aws.Call, in any) []aws.PassedRole {
	role := changesIn(in).Role
	name, err := nameIn(call, in)
	if role == nil || err != nil {
		return nil
	}
	return []aws.PassedRole{{ARN: *role, Service: lambdaapi.ServicePrincipal, Resource: name.Unqualified().ARN()}}
}

func configurationNeeds(call *aws.Call, in any) []aws.Permission {
	var needs []aws.Permission
	if layers := changesIn(in).Layers; len(layers) <= maxLayers { // the handler refuses more
		for _, arn := range layers {
			needs = append(needs, aws.Permission{Action: getLayerAction, Resource: arn})
		}
	}
	if create, ok := in.(*api.CreateFunctionRequest); ok && len(create.Tags) > 0 {
		for _, arn := range functionARNs(call, in) {
			needs = append(needs, aws.Permission{Action: "lambda:TagResource", Resource: arn})
		}
	}
	return needs
}

func configurationKeys(_ *aws.Call, in any) map[string][]string {
	given := changesIn(in)
	vpc := resource.Value(given.VpcConfig)
	keys := map[string][]string{
		"lambda:Layer":            given.Layers,
		"lambda:SubnetIds":        vpc.SubnetIds,
		"lambda:SecurityGroupIds": vpc.SecurityGroupIds,
	}
	maps.DeleteFunc(keys, func(_ string, values []string) bool { return len(values) == 0 })
	return keys
}

// vpcKey sets lambda:VpcIds, which the input only implies. The handler refuses subnets of more than one VPC.
func vpcKey(call *aws.Call, in any, lookup aws.Lookup) (aws.Implied, error) {
	subnets := resource.Value(changesIn(in).VpcConfig).SubnetIds
	name, err := nameIn(call, in)
	if len(subnets) == 0 || err != nil {
		return aws.Implied{}, nil
	}
	out, err := lookup(ec2.Service, ec2.OpDescribeSubnets, &ec2.DescribeSubnetsRequest{SubnetIds: distinct(subnets)})
	if err != nil {
		return aws.Implied{}, explainEC2Error(ec2.OpDescribeSubnets, err)
	}
	var vpcs []string
	for _, subnet := range out.(*ec2.DescribeSubnetsResult).Subnets {
		vpcs = append(vpcs, resource.Value(subnet.VpcId))
	}
	keys := map[string][]string{"lambda:VpcIds": distinct(vpcs)}
	return aws.Implied{Conditions: map[string]map[string][]string{name.Unqualified().ARN(): keys}}, nil
}
