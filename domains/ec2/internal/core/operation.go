package core

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// CommonParameters parameter of these names has its effect wherever it is.
const CommonParameters = "DryRun Filter Filters MaxResults NextToken TagSpecifications ClientToken"

const (
	Reads  = false
	Writes = true
)

// Operation makes a table line.
func Operation[In, Out any](name string, mutating bool, parameters string,
	handler func(context.Context, *aws.Call, In) (Out, error)) aws.Operation {
	var zero Out
	known := strings.Fields(CommonParameters + " " + parameters)
	var about func(*aws.Call, In) []string
	if mutating {
		about = func(call *aws.Call, in In) []string { return ResourceARNs(name, call, reflect.ValueOf(in).Elem()) }
	}
	return aws.NewOperation(api.Service, name, mutating, about,
		func(ctx context.Context, call *aws.Call, in In) (Out, error) {
			v := reflect.ValueOf(in).Elem()
			for i := range v.NumField() {
				if field := v.Type().Field(i).Name; !slices.Contains(known, field) && given(v.Field(i)) {
					return zero, aws.Errorf("UnsupportedOperation",
						"The parameter %s of %s is not supported by this cloud.", field, name)
				}
			}
			if size := v.FieldByName("MaxResults"); size.IsValid() && !size.IsNil() {
				if err := checkPageSize(name, *size.Interface().(*int32)); err != nil {
					return zero, err
				}
			}
			return handler(ctx, call, in)
		})
}

// ARN is the ARN of a resource of the caller's account.
func ARN(call *aws.Call, typ, id string) string {
	return aws.ARN{Service: api.Service, Region: call.Region, Account: arnAccount(typ, call.Account),
		Resource: typ + "/" + id}.String()
}

// ARNOfID is the ARN of a resource of the caller's account by its id, "" for what is none.
func ARNOfID(call *aws.Call, id string) string {
	if r, ok := Kinds().OfID(id); ok && len(partOf(id)) == 0 {
		return ARN(call, r.Type, id)
	}
	return ""
}

// ResourceARNs are the ARNs of what a call is about, for authorisation: of each resource that a parameter names by its id,
// and of what a Create makes, whose id nobody knows yet.
func ResourceARNs(operation string, call *aws.Call, in reflect.Value) []string {
	var out []string
	add := func(id string) {
		if arn := ARNOfID(call, id); arn != "" {
			out = append(out, arn)
		}
	}
	for i := range in.NumField() {
		name := in.Type().Field(i).Name
		if key, _ := in.Field(i).Interface().(*string); name == "KeyName" && resource.Value(key) != "" {
			out = append(out, ARN(call, api.ResourceTypeKeyPair, *key))
		}
		// Free text may look like an id. Policies know key pairs by name, and inquiry.launch adds a launch's resources.
		if strings.HasSuffix(name, "Name") || strings.HasSuffix(name, "Description") || name == "ClientToken" ||
			name == "KeyPairId" || operation == api.OpRunInstances {
			continue
		}
		switch v := in.Field(i).Interface().(type) {
		case *string:
			add(resource.Value(v))
		case []string:
			for _, id := range v {
				add(id)
			}
		}
	}
	if typ := CreatedType(operation); typ != "" {
		out = append(out, ARN(call, typ, "*"))
	}
	return out
}

// CreatedType is the type of what an operation makes, "" for one that makes nothing.
func CreatedType(operation string) string {
	switch operation {
	case api.OpCreateVpc, api.OpCreateDefaultVpc:
		return api.ResourceTypeVpc
	case api.OpCreateSubnet, api.OpCreateDefaultSubnet:
		return api.ResourceTypeSubnet
	case api.OpRunInstances:
		return api.ResourceTypeInstance
	case api.OpCreateLaunchTemplate:
		return api.ResourceTypeLaunchTemplate
	case api.OpCreateSubnetCidrReservation:
		return api.ResourceTypeSubnetCidrReservation
	case api.OpCreateVolume:
		return api.ResourceTypeVolume
	case api.OpCreateSnapshot, api.OpCopySnapshot:
		return api.ResourceTypeSnapshot
	case api.OpRegisterImage, api.OpCreateImage, api.OpCopyImage:
		return api.ResourceTypeImage
	case api.OpCreateDhcpOptions:
		return api.ResourceTypeDhcpOptions
	case api.OpCreateInternetGateway:
		return api.ResourceTypeInternetGateway
	case api.OpCreateEgressOnlyInternetGateway:
		return api.ResourceTypeEgressOnlyInternetGateway
	case api.OpCreateRouteTable:
		return api.ResourceTypeRouteTable
	case api.OpCreateNatGateway:
		return api.ResourceTypeNatgateway
	case api.OpCreateSecurityGroup:
		return api.ResourceTypeSecurityGroup
	case api.OpCreateNetworkAcl:
		return api.ResourceTypeNetworkAcl
	case api.OpCreateNetworkInterface:
		return api.ResourceTypeNetworkInterface
	case api.OpAllocateAddress:
		return api.ResourceTypeElasticIp
	case api.OpCreateVpcPeeringConnection:
		return api.ResourceTypeVpcPeeringConnection
	case api.OpCreateManagedPrefixList:
		return api.ResourceTypePrefixList
	case api.OpCreateVpcEndpoint:
		return api.ResourceTypeVpcEndpoint
	case api.OpCreateFlowLogs:
		return api.ResourceTypeVpcFlowLog
	}
	return ""
}

// arnAccount is the account in the ARN of a resource: AWS leaves it out of those of images and snapshots.
func arnAccount(typ, account string) string {
	if typ == api.ResourceTypeImage || typ == api.ResourceTypeSnapshot {
		return ""
	}
	return account
}
