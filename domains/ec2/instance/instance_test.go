package instance

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const stateAndReason = "[State.Name, StateReason.Code]"

func TestInstanceLifecycle(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		id := r.run(`'InstanceType':'t3.nano','UserData':'aGk='`)
		assert.Equal(t, "[pending 0]", r.show(id, "State.[Name, Code]"))
		r.refuses("IncorrectInstanceState", "StopInstances", `'InstanceIds':['%s']`, id)
		r.settle()
		assert.Equal(t, "[running 16]", r.show(id, "State.[Name, Code]"))
		private := r.show(id, "PrivateIpAddress")
		r.refuses("IncorrectInstanceState", "ModifyInstanceAttribute", `'InstanceId':'%s','UserData':{}`, id)
		r.order("Reboot", id)
		assert.EqualValues(t, 1, r.machines.all[id].Spec.Reboots)

		second := r.get("NetworkInterface.NetworkInterfaceId", "CreateNetworkInterface", `'SubnetId':'%s'`,
			r.show(id, "SubnetId"))
		const attach = `'InstanceId':'%s','NetworkInterfaceId':'%s','DeviceIndex':%d`
		r.refuses("AttachmentLimitExceeded", "AttachNetworkInterface", attach, id, second, 8)
		r.do("AttachNetworkInterface", attach, id, second, 1)
		r.order("Stop", id)
		assert.Contains(t, r.machines.all[id].Spec.Ports, machinesapi.Port{Interface: second, Device: "eth1"})
		assert.Equal(t, "[80 Client.UserInitiatedShutdown <nil>]",
			r.show(id, "[State.Code, StateReason.Code, PublicIpAddress]"))
		r.do("ModifyInstanceAttribute", `'InstanceId':'%s','Attribute':'instanceType','Value':'t2.small'`, id)
		r.do("ModifyInstanceAttribute", `'InstanceId':'%s','UserData':{'Value':'aG8='}`, id)
		assert.Equal(t, 1, r.records().Len(ec2api.KindUserData))
		r.order("Start", id)
		assert.Equal(t, machinesapi.Resources{MilliCPU: 1000, Memory: 2 << 30}, r.machines.all[id].Spec.Resources)
		assert.Equal(t, private, r.show(id, "PrivateIpAddress"))
		assert.Contains(t, r.show(id, "PublicIpAddress"), "203.0.113.")

		elastic := r.get("PublicIp", "AllocateAddress", "")
		r.do("AssociateAddress", `'InstanceId':'%s','PublicIp':'%s'`, id, elastic)
		assert.Equal(t, elastic, r.show(id, "PublicIpAddress"))
		r.order("Terminate", id)
		assert.Equal(t, "[terminated 48]", r.show(id, "State.[Name, Code]"))
		assert.Equal(t, "[]", r.get("Addresses[].AssociationId", "DescribeAddresses", ""))
		assert.Equal(t, "[["+second+" available]]",
			r.get("NetworkInterfaces[].[NetworkInterfaceId, Status]", "DescribeNetworkInterfaces", ""))
		assert.Zero(t, r.records().Len(ec2api.KindUserData))
		assert.Empty(t, expired(r.records(), time.Now()))
		assert.Len(t, expired(r.records(), time.Now().Add(61*time.Minute)), 1)
	})
}

func TestRunInstances_RejectedLaunchWritesNothing(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		before := r.records()
		for input, code := range map[string]string{
			`'ImageId':'ami-00000000'`:                         "InvalidAMIID.NotFound",
			`'ImageId':'debian'`:                               "InvalidAMIID.Malformed",
			`'ImageId':null`:                                   "MissingParameter",
			`'MinCount':2`:                                     "InvalidParameterValue",
			`'MinCount':501,'MaxCount':501`:                    "ResourceCountExceeded",
			`'MinCount':14,'MaxCount':14`:                      "InsufficientAddressCapacity",
			`'InstanceType':'p5.48xlarge'`:                     "InvalidParameterValue",
			`'InstanceType':'t4g.nano'`:                        "InvalidParameterValue",
			`'InstanceType':'m5.16xlarge'`:                     "Unsupported",
			`'KeyName':'none'`:                                 "InvalidKeyPair.NotFound",
			`'UserData':'#!/bin/sh'`:                           "InvalidUserData.Malformed",
			`'SubnetId':'subnet-00000000'`:                     "InvalidSubnetID.NotFound",
			`'SecurityGroupIds':['sg-00000000']`:               "InvalidGroup.NotFound",
			`'SecurityGroups':['none']`:                        "InvalidGroup.NotFound",
			`'PrivateIpAddress':'172.31.0.9','MaxCount':2`:     "InvalidParameterCombination",
			`'SubnetId':'s','NetworkInterfaces':[{}]`:          "InvalidParameterCombination",
			`'NetworkInterfaces':[{},{}]`:                      "InvalidParameterValue",
			`'NetworkInterfaces':[{'DeviceIndex':1}]`:          "InvalidParameterValue",
			`'NetworkInterfaces':[{'Ipv4PrefixCount':1}]`:      "UnsupportedOperation",
			`'Placement':{'GroupName':'g'}`:                    "InvalidPlacementGroup.Unknown",
			`'Placement':{'Tenancy':'dedicated'}`:              "UnsupportedOperation",
			`'Placement':{'AvailabilityZone':'moon'}`:          "InvalidParameterValue",
			`'EnclaveOptions':{'Enabled':true}`:                "UnsupportedOperation",
			`'MetadataOptions':{'HttpPutResponseHopLimit':65}`: "InvalidParameterValue",
			`'TagSpecifications':[{'ResourceType':'vpc'}]`:     "InvalidParameterValue",
			`'LaunchTemplate':{}`:                              "MissingParameter",
		} {
			_, err := r.try("RunInstances", "%s", strings.ReplaceAll(input, "'", `"`))
			assert.ErrorContains(t, err, code+": ", input)
		}
		long := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("#\r\n"), 5462))
		_, err := r.try("RunInstances", `'UserData':'%s'`, long)
		assert.ErrorContains(t, err,
			"limited to 16384 bytes; this has 16386. It would fit without its Windows line endings")
		assert.Same(t, before, r.records())
	})
}

func TestRunInstances_SeveralBatches(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		const input = `'MinCount':%d,'MaxCount':90,'ClientToken':'t','UserData':'aGk=',` +
			`'NetworkInterfaces':[{'AssociatePublicIpAddress':false}]`
		r.machines.slots = 70
		r.refuses("InsufficientInstanceCapacity", "RunInstances", input, 71)

		// A daemon dies after the first of three changes, and the client repeats the call.
		var in api.RunInstancesRequest
		require.NoError(t, json.Unmarshal([]byte("{"+strings.ReplaceAll(fmt.Sprintf(input, 50), "'", `"`)+"}"), &in))
		in.ImageId = &r.image
		l := must[launch](t)(r.s.newLaunch(t.Context(), call(alice), in))
		require.NoError(t, r.s.sizeLaunch(t.Context(), call(alice), l))
		require.Nil(t, must[api.Reservation](t)(r.s.launchBatch(t.Context(), call(alice), l)))
		const query = "to_string(Instances[].InstanceId)"
		ids := r.get(query, "RunInstances", input, 50)
		r.settle()
		assert.Equal(t, ids, r.get(query, "RunInstances", input, 50), "although the nodes are full now")
		r.refuses("IdempotentParameterMismatch", "RunInstances", input, 49)
		assert.Len(t, r.machines.all, 70)
		assert.Equal(t, 1, r.records().Len(ec2api.KindUserData))

		last := r.get("Reservations[0].Instances[69].InstanceId", "DescribeInstances", "")
		r.do("ModifyInstanceAttribute", `'InstanceId':'%s','DisableApiTermination':{'Value':true}`, last)
		r.refuses("OperationNotPermitted", "TerminateInstances", `'InstanceIds':%s`, ids)
		assert.Equal(t, "70", r.get("length(InstanceStatuses)", "DescribeInstanceStatus", ""), "all or none")

		left, err := r.s.RemoveInstances(t.Context(), alice)
		require.NoError(t, err)
		assert.Equal(t, 70, left)
		r.settle()
		assert.Equal(t, machinesapi.Terminated, r.machines.all[last].State, "protection does not outlive the account")
		assert.Zero(t, r.records().Len(ec2api.KindInterface))
	})
}

func TestStateReason_UnrequestedStops(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		for _, c := range []struct {
			input  string
			boot   func()
			reason machinesapi.Reason
			want   string
		}{
			{"", r.passes, machinesapi.ReasonImage, "[terminated Client.InvalidSnapshot.NotFound]"},
			{"", r.passes, machinesapi.ReasonDiskFull, "[terminated Server.InsufficientInstanceCapacity]"},
			{"", r.settle, machinesapi.ReasonStartFailed, "[stopped Server.InternalError]"},
			{"", r.settle, machinesapi.ReasonGuestShutdown, "[stopped Client.InstanceInitiatedShutdown]"},
			{`"InstanceInitiatedShutdownBehavior":"terminate"`, r.settle, machinesapi.ReasonGuestShutdown,
				"[terminated Client.InstanceInitiatedShutdown]"},
		} {
			id := r.run("%s", c.input)
			c.boot()
			r.machines.end(id, c.reason)
			r.settle()
			assert.Equal(t, c.want, r.show(id, stateAndReason))
		}

		old := r.run("")
		r.settle()
		m := r.machines.all[old]
		m.Unreachable = true
		r.machines.all[old] = m
		assert.Equal(t, "[[running impaired]]",
			r.get("InstanceStatuses[].[InstanceState.Name, SystemStatus.Status]", "DescribeInstanceStatus", ""))

		// Another launch takes the capacity between the call and the placement.
		r.order("Stop", old)
		r.do("StartInstances", `'InstanceIds':['%s']`, old)
		young := r.run("")
		r.machines.slots = 0
		r.settle()
		assert.Equal(t, "[stopped Server.InsufficientInstanceCapacity]", r.show(old, stateAndReason))
		assert.Equal(t, "[terminated Server.InsufficientInstanceCapacity]", r.show(young, stateAndReason))
		r.refuses("InsufficientInstanceCapacity", "StartInstances", `'InstanceIds':['%s']`, old)
	})
}

// Requests, passes, a deposed leader's passes on stale data, and faults occur in any order. The instance follows AWS's
// state diagram, is never terminated without a request once it has run, and converges with its machine.
func TestInstanceStateMachine(t *testing.T) {
	successors := map[string]string{
		"pending":       "running stopping shutting-down",
		"running":       "stopping shutting-down",
		"stopping":      "stopped shutting-down",
		"stopped":       "pending shutting-down",
		"shutting-down": "terminated",
	}
	steps := strings.Fields("pass pass pass pass work work Start Start Stop Force Reboot Terminate crash full down " +
		"remember late")
	if checks := flag.Lookup("rapid.checks"); checks.Value.String() == checks.DefValue { // each writes to a real store
		require.NoError(t, checks.Value.Set("20"))
		defer func() { require.NoError(t, checks.Value.Set(checks.DefValue)) }()
	}
	r := newInstanceRig(t)
	rapid.Check(t, func(rt *rapid.T) {
		plan := rapid.SliceOfN(rapid.SampledFrom(steps), 15, 40).Draw(rt, "steps")
		r.machines.all = map[string]machinesapi.Machine{}
		r.machines.slots = 1000
		r.machines.down = nil
		id := r.run(`'NetworkInterfaces':[{'AssociatePublicIpAddress':false}]`)
		state := func() string { return records.Find[ec2api.Instance](r.records(), id).State }
		before := state()
		late := func() {}
		ran := false
		for _, step := range plan {
			switch step { // refusals and faults are expected
			case "pass":
				_ = r.s.reconcileInstances(t.Context(), nil)
			case "work":
				r.machines.work()
			case "crash":
				r.machines.end(id, machinesapi.ReasonCrashed)
			case "full":
				r.machines.slots = 1000 - r.machines.slots
			case "down":
				r.machines.down = kvsync.ErrUnavailable
				_ = r.s.reconcileInstances(t.Context(), nil)
				r.machines.down = nil
			case "remember":
				machines, _ := r.s.machinesByName(t.Context())
				old := r.records()
				late = func() { _ = r.s.reconcileAccount(t.Context(), nil, old, machines) }
			case "late":
				late()
			case "Force":
				_, _ = r.try("StopInstances", `'InstanceIds':['%s'],'Force':true`, id)
			default:
				_, _ = r.try(step+"Instances", `'InstanceIds':['%s']`, id)
			}
			if after := state(); after != before {
				require.Contains(rt, strings.Fields(successors[before]), after, step)
				require.False(rt, after == "shutting-down" && ran && step != "Terminate")
				before, ran = after, ran || after == "running"
			}
		}
		r.settle()
		require.Contains(rt, []string{"running", "stopped", "terminated"}, state())
		require.Equal(rt, state() == "running", r.machines.all[id].State == machinesapi.Running)
		r.order("Terminate", id)
		require.Contains(rt, []machinesapi.State{"", machinesapi.Terminated}, r.machines.all[id].State)
		require.Zero(rt, r.records().Len(ec2api.KindInterface))
	})
}

func TestDescribeInstances_Filters(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		id := r.run("")
		r.run("")
		const query, filter = "Reservations[].Instances[].InstanceId", `'Filters':[{'Name':'%s','Values':['%s']}]`
		for pair := range strings.FieldsSeq(instanceListing().Members) {
			name, _, _ := strings.Cut(pair, "=")
			assert.Equal(t, "[]", r.get(query, "DescribeInstances", filter, name, "nothing"), name)
		}
		assert.Equal(t, "["+id+"]", r.get(query, "DescribeInstances", filter, "instance-id", id[:15]+"*"))
		assert.Equal(t, "["+id+"]", r.get(query, "DescribeInstances", filter,
			"network-interface.addresses.private-ip-address", r.show(id, "PrivateIpAddress")))
		assert.Equal(t, "[t2.micro t2.nano t2.small]",
			r.get("InstanceTypes[].InstanceType", "DescribeInstanceTypes", filter, "instance-type", "t2.*"))
	})
}

func TestLaunchTemplates(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		const web = `'LaunchTemplateName':'web'`
		template := r.get("LaunchTemplate.LaunchTemplateId", "CreateLaunchTemplate", web+`,'LaunchTemplateData':{
			'ImageId':'%s','InstanceType':'t3.nano','MetadataOptions':{'HttpTokens':'required'},'TagSpecifications':[
			{'ResourceType':'instance','Tags':[{'Key':'a','Value':'old'},{'Key':'b','Value':'kept'}]}]}`, r.image)
		r.refuses("InvalidLaunchTemplateName.AlreadyExistsException", "CreateLaunchTemplate", web)
		for range 2 {
			r.do("CreateLaunchTemplateVersion",
				web+`,'ClientToken':'t','SourceVersion':'1','LaunchTemplateData':{'InstanceType':'t2.micro'}`)
		}
		assert.Equal(t, "t3.nano", r.show(r.run(`'LaunchTemplate':{`+web+`}`), "InstanceType"))
		id := r.run(`'LaunchTemplate':{` + web + `,'Version':'$Latest'},'MetadataOptions':{'HttpPutResponseHopLimit':3},
			'TagSpecifications':[{'ResourceType':'instance','Tags':[{'Key':'a','Value':'new'}]}]`)
		assert.Equal(t, "[t2.micro [required 3] [new "+template+" 2 kept]]",
			r.show(id, "[InstanceType, MetadataOptions.[HttpTokens, HttpPutResponseHopLimit], Tags[].Value]"))

		assert.Equal(t, "[1 9]", r.get("UnsuccessfullyDeletedLaunchTemplateVersions[].VersionNumber",
			"DeleteLaunchTemplateVersions", web+`,'Versions':['1','2','9']`))
		r.refuses("InvalidLaunchTemplateId.VersionNotFound", "ModifyLaunchTemplate", web+`,'DefaultVersion':'2'`)
		for range 110 {
			r.do("CreateLaunchTemplateVersion", web+`,'SourceVersion':'1','LaunchTemplateData':{'KernelId':'aki-1'}`)
		}
		r.refuses("UnsupportedOperation", "RunInstances", `'LaunchTemplate':{`+web+`,'Version':'3'}`)
		assert.Equal(t, "[4 3 1]",
			r.get("LaunchTemplateVersions[].VersionNumber", "DescribeLaunchTemplateVersions", web+`,'MaxVersion':'4'`))
		r.do("DeleteLaunchTemplate", web)
		r.settle()
		assert.Zero(t, r.records().Len(ec2api.KindTemplateVersion))
	})
}

// oneProfile stands in for IAM and STS.
type oneProfile struct{ id string }

func (p *oneProfile) GetInstanceProfile(context.Context, *aws.Call,
	*iam.GetInstanceProfileRequest) (*iam.GetInstanceProfileResponse, error) {
	return &iam.GetInstanceProfileResponse{InstanceProfile: &iam.InstanceProfile{
		Arn:               new("arn:aws:iam::" + alice + ":instance-profile/app"),
		InstanceProfileId: new(p.id),
		Roles:             []iam.Role{{Arn: new("role"), RoleName: new("app")}},
	}}, nil
}

func (*oneProfile) AssumeForService(_ context.Context, r stsapi.ServiceRequest) (*stsapi.Session, string, error) {
	return &stsapi.Session{AccessKeyID: "key of " + r.Name}, fmt.Sprint(r.Claims), nil
}

func TestInstanceCredentials_OnlyForHostNode(t *testing.T) {
	withInstances(t, func(t *testing.T, r *instanceRig) {
		profile := &oneProfile{"first"}
		r.s.deps.Profiles, r.s.deps.Sessions = profile, profile
		r.refuses("InvalidParameterValue", "RunInstances",
			`'IamInstanceProfile':{'Arn':'arn:aws:iam::%s:instance-profile/app'}`, bob)
		id := r.run(`'IamInstanceProfile':{'Name':'app'}`)
		r.settle()
		from := func(node string) (*ec2api.Credentials, error) {
			return r.s.InstanceCredentials(t.Context(), node, ec2api.CredentialRequest{Account: alice, Instance: id})
		}
		assert.Equal(t, "key of "+id, must[ec2api.Credentials](t)(from("n1")).AccessKeyID)
		assert.Regexp(t, `SourcePrivateIPv4:\[[\d.]+\] aws:Ec2InstanceSourceVpc:\[vpc-.*RoleDelivery:\[1.0\].*/`+id,
			must[ec2api.Credentials](t)(from("n1")).Token)
		_, err := from("n2")
		assert.ErrorContains(t, err, "is not running on node n2")
		profile.id = "another of the same name"
		assert.Zero(t, *must[ec2api.Credentials](t)(from("n1")))
	})
}
