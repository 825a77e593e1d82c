package resources_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/domains/cloudformation/resources"
	"github.com/mulgadc/spinifex/domains/cloudformation/schema"
)

func TestRead_InlineParts(t *testing.T) {
	instance := func(devices string) string {
		return `{"Reservations":[{"Instances":[{"BlockDeviceMappings":[
			{"DeviceName":"/dev/xvda","Ebs":{"VolumeId":"vol-root"}}` + devices + `]}]}]}`
	}
	hooks := func(more string) string {
		return `{"AutoScalingGroups":[{"Status":null}],"LifecycleHooks":[{"LifecycleHookName":"other"}` + more + `]}`
	}
	subnet := func(blocks string) string { return `{"Subnets":[{"Ipv6CidrBlockAssociationSet":[` + blocks + `]}]}` }
	for name, c := range map[string]struct{ declared, intact, changed, removed string }{
		"AWS::EC2::Instance": {
			declared: `{"Volumes":[{"Device":"/dev/sdf","VolumeId":"vol-1"}]}`,
			intact:   instance(`,{"DeviceName":"/dev/sdf","Ebs":{"VolumeId":"vol-1"}}`),
			changed:  instance(`,{"DeviceName":"/dev/sdg","Ebs":{"VolumeId":"vol-1"}}`),
			removed:  instance(""),
		},
		"AWS::AutoScaling::AutoScalingGroup": {
			declared: `{"LifecycleHookSpecificationList":[{"LifecycleHookName":"drain","HeartbeatTimeout":30}]}`,
			intact:   hooks(`,{"LifecycleHookName":"drain","HeartbeatTimeout":30,"DefaultResult":"ABANDON"}`),
			changed:  hooks(`,{"LifecycleHookName":"drain","HeartbeatTimeout":60}`),
			removed:  hooks(""),
		},
		"AWS::EC2::Subnet": {
			declared: `{"Ipv6CidrBlock":"2001:db8:0:0::/64"}`,
			intact:   subnet(`{"Ipv6CidrBlock":"2001:db8::/64"}`),
			changed:  subnet(`{"Ipv6CidrBlock":"2001:db8:0:1::/64"}`),
			removed:  subnet(""),
		},
	} {
		for response, drifted := range map[string]bool{c.intact: false, c.changed: true, c.removed: true} {
			r := newRequest(c.declared, func(string, any) (any, error) { return mapping.Document(response), nil })
			r.State.PhysicalID = "id"
			actual, err := resources.Handlers()[name].Read(t.Context(), r)
			require.NoError(t, err)
			differences := schema.Lookup(name).Differences(r.Properties, mapping.Object(mapping.Generic(actual)))
			assert.Equal(t, drifted, len(differences) > 0, "%s: %v", response, differences)
		}
	}
}

func TestRead_SecretAttachment(t *testing.T) {
	const connection = `"engine":"postgres","host":"orders.test","port":5432`
	for value, want := range map[string]error{
		`{"dbInstanceIdentifier":"orders",` + connection + `}`: nil,
		`{"dbInstanceIdentifier":"other",` + connection + `}`:  provider.ErrNotFound,
		`{"dbInstanceIdentifier":"orders"}`:                    provider.ErrNotFound,
		`not JSON`:                                             provider.ErrNotFound,
	} {
		const declared = `{"SecretId":"login","TargetType":"AWS::RDS::DBInstance","TargetId":"orders"}`
		r := newRequest(declared, func(string, any) (any, error) {
			return mapping.Args{"ARN": "arn", "SecretString": value}, nil
		})
		r.State.PhysicalID = "arn"
		actual, err := resources.Handlers()["AWS::SecretsManager::SecretTargetAttachment"].Read(t.Context(), r)
		assert.ErrorIs(t, err, want, value)
		assert.Empty(t, actual)
	}
}
