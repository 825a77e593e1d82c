package iam

import (
	"cmp"
	"path"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
)

// planCreation authorizes a new entity. As in AWS, policies see the requested tags as its resource tags too.
func planCreation(p *aws.Plan, arn, tagOperation string, tags []api.Tag) error {
	keys := aws.Keys{}
	for _, tag := range tags {
		keys.AddTag("aws:ResourceTag/", value(tag.Key), value(tag.Value))
		keys.AddTag("iam:ResourceTag/", value(tag.Key), value(tag.Value))
	}
	p.On(arn, keys)
	if len(tags) > 0 {
		p.Need("iam:"+tagOperation, arn, nil)
	}
	return nil
}

func planCreateUser(p *aws.Plan, in *api.CreateUserRequest) error {
	arn := arnOf(p.Call.Account, arnKind(kindUser), cmp.Or(value(in.Path), "/"), value(in.UserName))
	return planCreation(p, arn, api.OpTagUser, in.Tags)
}

func planCreateRole(p *aws.Plan, in *api.CreateRoleRequest) error {
	arn := arnOf(p.Call.Account, arnKind(kindRole), cmp.Or(value(in.Path), "/"), value(in.RoleName))
	return planCreation(p, arn, api.OpTagRole, in.Tags)
}

func planCreatePolicy(p *aws.Plan, in *api.CreatePolicyRequest) error {
	arn := arnOf(p.Call.Account, arnKind(kindPolicy), cmp.Or(value(in.Path), "/"), value(in.PolicyName))
	return planCreation(p, arn, api.OpTagPolicy, in.Tags)
}

func planCreateInstanceProfile(p *aws.Plan, in *api.CreateInstanceProfileRequest) error {
	arn := arnOf(p.Call.Account, arnKind(kindProfile), cmp.Or(value(in.Path), "/"), value(in.InstanceProfileName))
	return planCreation(p, arn, api.OpTagInstanceProfile, in.Tags)
}

func planUploadServerCertificate(p *aws.Plan, in *api.UploadServerCertificateRequest) error {
	arn := arnOf(p.Call.Account, arnKind(kindCert), cmp.Or(value(in.Path), "/"), value(in.ServerCertificateName))
	return planCreation(p, arn, api.OpTagServerCertificate, in.Tags)
}

func planCreateSAMLProvider(p *aws.Plan, in *api.CreateSAMLProviderRequest) error {
	arn := providerARN(p.Call.Account, kindSAML, value(in.Name))
	return planCreation(p, arn, api.OpTagSAMLProvider, in.Tags)
}

func planCreateOpenIDConnectProvider(p *aws.Plan, in *api.CreateOpenIDConnectProviderRequest) error {
	name, err := checkIssuer(value(in.Url))
	if err != nil {
		return err
	}
	arn := providerARN(p.Call.Account, kindOIDC, name)
	return planCreation(p, arn, api.OpTagOpenIDConnectProvider, in.Tags)
}

// planKeyOwner authorizes the call against the user who has the access key.
func planKeyOwner(p *aws.Plan, in *api.GetAccessKeyLastUsedRequest) error {
	out, err := p.Lookup(api.Service, api.OpGetAccessKeyLastUsed, in)
	if err != nil {
		return err
	}
	name := value(out.(*api.GetAccessKeyLastUsedResponse).UserName)
	p.On(arnOf(p.Call.Account, kindUser, "/", name), nil)
	return nil
}

// onPrincipal is onARN for a handler that ignores the ARN's path. It drops the path, so that the gateway fills in the
// real one and a wrong path cannot evade a policy.
func onPrincipal[In any](given func(In) *string) func(*aws.Call, In) []string {
	return func(_ *aws.Call, in In) []string {
		arn, err := aws.ParseARN(value(given(in)))
		if err != nil {
			return nil
		}
		kind, name := splitResource(arn.Resource)
		return []string{arnOf(arn.Account, kind, "/", name)}
	}
}

func linkedRole(call *aws.Call, in *api.CreateServiceLinkedRoleRequest) []string {
	service := value(in.AWSServiceName)
	name := linkedServices()[service].role
	if suffix := value(in.CustomSuffix); suffix != "" {
		name += "_" + suffix
	}
	return []string{arnOf(call.Account, kindRole, linkedPath+service+"/", name)}
}

// deletedRole returns the role of a task "task/aws-service-role/SERVICE/NAME/ID".
func deletedRole(call *aws.Call, in *api.GetServiceLinkedRoleDeletionStatusRequest) []string {
	task, ok := strings.CutPrefix(value(in.DeletionTaskId), "task"+linkedPath)
	if !ok {
		return nil
	}
	return []string{arnOf(call.Account, kindRole, linkedPath, path.Dir(task))}
}
