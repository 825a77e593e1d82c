package compute

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// restartKey is set in State.Private while an update keeps a running instance stopped.
const restartKey = "restart"

// restartedKey has the token of the step that has restarted the instance, so that resuming it does not do so again.
const restartedKey = "restarted"

func instanceUpdates() []mapping.Call {
	modify := ec2.ModifyInstanceAttributeRequest{}
	return []mapping.Call{
		{Props: []string{"InstanceType", "UserData", "EbsOptimized", "PrivateDnsNameOptions"}, Func: changeStopped},
		setAttribute(modify, "SourceDestCheck.Value", "SourceDestCheck"),
		setAttribute(modify, "DisableApiTermination.Value", "DisableApiTermination"),
		setAttribute(modify, "InstanceInitiatedShutdownBehavior.Value", "InstanceInitiatedShutdownBehavior"),
		setGroups(modify, "SecurityGroupIds"),
		{In: ec2.ModifyInstanceMetadataOptionsRequest{}, Args: mapping.Args{"": "${MetadataOptions}"}, Put: true},
		{In: ec2.ModifyInstanceCreditSpecificationRequest{}, Args: mapping.Args{
			"InstanceCreditSpecifications.InstanceId": "${id}",
			"InstanceCreditSpecifications.CpuCredits": "${CreditSpecification.CPUCredits}",
		}},
		{Props: []string{"Monitoring"}, Func: changeMonitoring},
		{Props: []string{"IamInstanceProfile"}, Func: changeProfile},
		{Props: []string{"Volumes"}, Func: changeVolumes},
	}
}

func instanceDefaults() mapping.Args {
	return mapping.Args{
		"EbsOptimized":                      false,
		"SourceDestCheck":                   true,
		"DisableApiTermination":             false,
		"InstanceInitiatedShutdownBehavior": "stop",

		"MetadataOptions.HttpEndpoint":            "enabled",
		"MetadataOptions.HttpProtocolIpv6":        "disabled",
		"MetadataOptions.HttpPutResponseHopLimit": 1,
		"MetadataOptions.HttpTokens":              "optional",
		"MetadataOptions.InstanceMetadataTags":    "disabled",

		"PrivateDnsNameOptions.HostnameType":                    "ip-name",
		"PrivateDnsNameOptions.EnableResourceNameDnsARecord":    false,
		"PrivateDnsNameOptions.EnableResourceNameDnsAAAARecord": false,

		"CreditSpecification.CPUCredits": func(s *mapping.Step) any {
			if strings.HasPrefix(s.Text("${InstanceType}"), "t2.") {
				return "standard"
			}
			return "unlimited"
		},
	}
}

// changeStopped stops the instance for the changes that need it. If one fails, the rollback starts the instance.
func changeStopped(ctx context.Context, s *mapping.Step) (any, error) {
	if s.State.Private[restartedKey] == s.Token {
		return nil, nil
	}
	userData, err := base64.StdEncoding.DecodeString(s.Text("${UserData}"))
	if err != nil {
		return nil, provider.Failf("Property UserData must be encoded with Fn::Base64.")
	}
	if err := stopInstance(ctx, s); err != nil {
		return nil, err
	}
	modify := ec2.ModifyInstanceAttributeRequest{}
	instanceType := cmp.Or(s.Text("${InstanceType}"), textAt(s.Out, "InstanceType"))
	for property, call := range map[string]mapping.Call{
		"InstanceType":          {In: modify, Args: mapping.Args{"InstanceType.Value": literal(instanceType)}},
		"UserData":              {In: modify, Args: mapping.Args{"UserData.Value": literal(string(userData))}},
		"EbsOptimized":          setAttribute(modify, "EbsOptimized.Value", "EbsOptimized"),
		"PrivateDnsNameOptions": setAttribute(ec2.ModifyPrivateDnsNameOptionsRequest{}, "", "PrivateDnsNameOptions"),
	} {
		if !s.Changed(property) {
			continue
		}
		if _, err := s.Run(ctx, call); err != nil {
			return nil, err
		}
	}
	if s.State.Private[restartKey] == "" {
		return nil, nil
	}
	if _, err := s.Run(ctx, mapping.Call{In: ec2.StartInstancesRequest{}}); err != nil {
		return nil, err
	}
	if err := s.WaitReady(ctx); err != nil {
		return nil, err
	}
	if textAt(s.Out, "State.Name") != ec2.InstanceStateNameRunning {
		return nil, provider.Failf("The instance did not start: %s", textAt(s.Out, "StateReason.Message"))
	}
	delete(s.State.Private, restartKey)
	s.State.Private[restartedKey] = s.Token
	return nil, s.Save(ctx)
}

func stopInstance(ctx context.Context, s *mapping.Step) error {
	if err := s.WaitReady(ctx); err != nil || textAt(s.Out, "State.Name") == ec2.InstanceStateNameStopped {
		return err
	}
	s.State.Private[restartKey] = "true"
	if err := s.Save(ctx); err != nil {
		return err
	}
	if _, err := s.Run(ctx, mapping.Call{In: ec2.StopInstancesRequest{}}); err != nil {
		return err
	}
	return s.WaitReady(ctx)
}

func changeMonitoring(ctx context.Context, s *mapping.Step) (any, error) {
	if s.Properties["Monitoring"] == true {
		return s.Run(ctx, mapping.Call{In: ec2.MonitorInstancesRequest{}})
	}
	return s.Run(ctx, mapping.Call{In: ec2.UnmonitorInstancesRequest{}})
}

func changeProfile(ctx context.Context, s *mapping.Step) (any, error) {
	current, err := s.Run(ctx, mapping.Call{
		In:     ec2.DescribeIamInstanceProfileAssociationsRequest{},
		Args:   filter("instance-id", "${id}"),
		Result: "IamInstanceProfileAssociations[0].AssociationId",
	})
	id := mapping.Text(current)
	profile := &ec2.IamInstanceProfileSpecification{Name: new(s.Text("${IamInstanceProfile}"))}
	switch {
	case err != nil, id == "" && *profile.Name == "":
		return nil, err
	case id == "":
		return s.Run(ctx, mapping.Call{In: ec2.AssociateIamInstanceProfileRequest{IamInstanceProfile: profile}})
	case *profile.Name == "":
		return s.Send(ctx, ec2.DisassociateIamInstanceProfileRequest{AssociationId: &id})
	}
	return s.Send(ctx, ec2.ReplaceIamInstanceProfileAssociationRequest{AssociationId: &id, IamInstanceProfile: profile})
}

func attachedVolumes(s *mapping.Step) (parts []provider.Part) {
	for _, s.Item = range mapping.List(s.Properties["Volumes"]) {
		parts = append(parts, s.Evaluate(volumePart("${item.VolumeId}", "${id}", "${item.Device}"))...)
	}
	return parts
}

// changeVolumes treats each item of Volumes as an attachment.
func changeVolumes(ctx context.Context, s *mapping.Step) (any, error) {
	attachments := volumeAttachment().handler("AWS::EC2::VolumeAttachment")
	request := func(item any) *provider.Request {
		r := freshRequest(s.Request)
		r.Properties = provider.Properties{"InstanceId": s.State.PhysicalID}
		maps.Copy(r.Properties, mapping.Object(item))
		return r
	}
	for _, item := range except(s.Previous["Volumes"], s.Properties["Volumes"]) {
		if err := attachments.Delete(ctx, request(item)); err != nil {
			return nil, err
		}
	}
	for _, item := range mapping.List(s.Properties["Volumes"]) {
		if err := attachments.adopting.Create(ctx, request(item)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
