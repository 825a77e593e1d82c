package wire_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/awserr"
	sdkec2 "github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/wire"
)

const form = "application/x-www-form-urlencoded; charset=utf-8"

func decodeEC2(s *wire.Service, params string) (map[string]any, error) {
	into := map[string]any{}
	_, err := decode(s, "POST", "/", form, "Version=2016-11-15&"+params, &into)
	return into, err
}

func TestDecodeEC2(t *testing.T) {
	s := load(t, "ec2")
	got, err := decodeEC2(s, "Action=DescribeInstances&Filter.1.Name=vpc-id&Filter.1.Value.1=vpc-1&Filter.1.Value.2=vpc-2&Filter.3.Name=tag%3Ak&InstanceId.2=i-2&InstanceId.1=i-1&MaxResults=7&DryRun=true")
	require.NoError(t, err)
	assert.Equal(t, map[string]any{
		"Filters":     []any{map[string]any{"Name": "vpc-id", "Values": []any{"vpc-1", "vpc-2"}}, map[string]any{"Name": "tag:k"}},
		"InstanceIds": []any{"i-1", "i-2"}, "MaxResults": int64(7), "DryRun": true,
	}, got)
	got, err = decodeEC2(s, "Action=AuthorizeSecurityGroupIngress&GroupId=sg-1&IpPermissions.1.FromPort=22&IpPermissions.1.ToPort=22&IpPermissions.1.IpProtocol=tcp&IpPermissions.1.IpRanges.1.CidrIp=10.0.0.0%2F8&IpPermissions.1.Groups.1.GroupId=sg-2&TagSpecification.1.ResourceType=security-group-rule&TagSpecification.1.Tag.1.Key=k&TagSpecification.1.Tag.1.Value=v")
	require.NoError(t, err)
	assert.Equal(t, map[string]any{
		"GroupId": "sg-1",
		"IpPermissions": []any{map[string]any{
			"FromPort": int64(22), "ToPort": int64(22), "IpProtocol": "tcp",
			"IpRanges": []any{map[string]any{"CidrIp": "10.0.0.0/8"}}, "UserIdGroupPairs": []any{map[string]any{"GroupId": "sg-2"}},
		}},
		"TagSpecifications": []any{map[string]any{"ResourceType": "security-group-rule", "Tags": []any{map[string]any{"Key": "k", "Value": "v"}}}},
	}, got)
	got, err = decodeEC2(s, "Action=ModifyVpcAttribute&VpcId=vpc-1&EnableDnsHostnames.Value=true")
	require.NoError(t, err)
	assert.Equal(t, map[string]any{"VpcId": "vpc-1", "EnableDnsHostnames": map[string]any{"Value": true}}, got)
	got, err = decodeEC2(s, "Action=DescribeVpcs&X-Amz-Signature=abc&AWSAccessKeyId=x")
	require.NoError(t, err, "what belongs to the signature is no parameter")
	assert.Empty(t, got)
}

func TestDecodeEC2Refuses(t *testing.T) {
	s := load(t, "ec2")
	for _, c := range []struct{ params, code, message string }{
		{"Action=DescribeVpcs&VpcIds.1=vpc-1", "UnknownParameter", "The parameter VpcIds.1 is not recognized"},
		{"Action=DescribeVpcs&Filter.1.Values.1=a", "UnknownParameter", "The parameter Filter.1.Values.1 is not recognized"},
		{"Action=DescribeVpcs&VpcId.member.1=vpc-1", "MalformedQueryString", "The parameter VpcId.member.1 is missing a list index."},
		{"Action=DeleteVpc", "MissingParameter", "The request must contain the parameter vpcId"},
		{"Action=DescribeVpcs&MaxResults=many", "InvalidParameterValue", "1 validation error detected: Value 'many' at 'maxResults' failed to satisfy constraint: Member must be a whole number from -2147483648 to 2147483647"},
		{"Action=DescribeVpcs&MaxResults=4", "InvalidParameterValue", "1 validation error detected: Value '4' at 'maxResults' failed to satisfy constraint: Member must have value greater than or equal to 5"},
		{"Action=Nothing", "InvalidAction", "Could not find operation Nothing for version 2016-11-15"},
	} {
		_, err := decodeEC2(s, c.params)
		assert.Equal(t, c.message, requireError(t, err, c.code, 400).Message)
	}
}

func TestEncodeEC2(t *testing.T) {
	s := load(t, "ec2")
	w := httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "DescribeVpcs", map[string]any{"Vpcs": []any{
		map[string]any{"VpcId": "vpc-1", "IsDefault": false, "Tags": []any{map[string]any{"Key": "a", "Value": "<b>"}}, "CidrBlockAssociationSet": []any{}},
	}}, requestID))
	assert.Equal(t, xmlHead+`<DescribeVpcsResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><requestId>`+requestID+`</requestId><vpcSet><item>`+
		`<cidrBlockAssociationSet></cidrBlockAssociationSet><isDefault>false</isDefault><tagSet><item><key>a</key><value>&lt;b&gt;</value></item></tagSet><vpcId>vpc-1</vpcId>`+
		`</item></vpcSet></DescribeVpcsResponse>`, w.Body.String())
	assert.Equal(t, "text/xml", w.Header().Get("Content-Type"))

	w = httptest.NewRecorder()
	require.NoError(t, s.Encode(w, "DeleteVpc", nil, requestID))
	assert.Equal(t, xmlHead+`<DeleteVpcResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><requestId>`+requestID+`</requestId><return>true</return></DeleteVpcResponse>`, w.Body.String())

	for code, want := range map[string]struct {
		code   string
		status int
	}{
		"InvalidVpcID.NotFound": {"InvalidVpcID.NotFound", 400}, "AccessDenied": {"UnauthorizedOperation", 403}, "ServiceUnavailable": {"Unavailable", 503},
		"Throttling": {"RequestLimitExceeded", 503}, "InternalFailure": {"InternalError", 500},
	} {
		w := httptest.NewRecorder()
		require.NoError(t, s.EncodeError(w, "DeleteVpc", aws.Errorf(code, "a & b"), requestID))
		assert.Equal(t, want.status, w.Code)
		assert.Equal(t, fmt.Sprintf(xmlHead+`<Response><Errors><Error><Code>%s</Code><Message>a &amp; b</Message></Error></Errors><RequestID>%s</RequestID></Response>`, want.code, requestID), w.Body.String())
	}
}

// An SDK client and the codec understand each other in operations with the shapes that EC2 has.
func TestSDKTalksEC2(t *testing.T) {
	s := load(t, "ec2")
	launched := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var in map[string]any
	c := sdkec2.New(transport(func(w http.ResponseWriter, r *http.Request, body []byte) {
		req, err := s.Match(r, body)
		require.NoError(t, err)
		in = map[string]any{}
		require.NoError(t, s.Decode(req, &in))
		if req.Operation.Name == "DeleteVpc" {
			require.NoError(t, s.EncodeError(w, "DeleteVpc", aws.Errorf("DependencyViolation", "in use"), requestID))
			return
		}
		require.NoError(t, s.Encode(w, req.Operation.Name, map[string]any{"ReservationId": "r-1", "Instances": []any{
			map[string]any{"InstanceId": "i-1", "PublicIpAddress": "192.0.2.1", "LaunchTime": launched, "EbsOptimized": true, "State": map[string]any{"Code": 16, "Name": "running"}},
		}}, requestID))
	}))
	out, err := c.RunInstances(&sdkec2.RunInstancesInput{
		ImageId: new("ami-1"), MinCount: new(int64(1)), MaxCount: new(int64(2)), UserData: new("IyEvYmluL3No"), SecurityGroupIds: []*string{new("sg-1"), new("sg-2")},
		BlockDeviceMappings: []*sdkec2.BlockDeviceMapping{{DeviceName: new("/dev/sda1"), Ebs: &sdkec2.EbsBlockDevice{VolumeSize: new(int64(8)), DeleteOnTermination: new(true)}}},
		TagSpecifications:   []*sdkec2.TagSpecification{{ResourceType: new("instance"), Tags: []*sdkec2.Tag{{Key: new("k"), Value: new("")}}}},
		NetworkInterfaces:   []*sdkec2.InstanceNetworkInterfaceSpecification{{DeviceIndex: new(int64(0)), Groups: []*string{new("sg-3")}}},
	})
	require.NoError(t, err)
	assert.NotEmpty(t, in["ClientToken"])
	delete(in, "ClientToken")
	assert.Equal(t, map[string]any{
		"ImageId": "ami-1", "MinCount": int64(1), "MaxCount": int64(2), "UserData": "IyEvYmluL3No", "SecurityGroupIds": []any{"sg-1", "sg-2"},
		"BlockDeviceMappings": []any{map[string]any{"DeviceName": "/dev/sda1", "Ebs": map[string]any{"VolumeSize": int64(8), "DeleteOnTermination": true}}},
		"TagSpecifications":   []any{map[string]any{"ResourceType": "instance", "Tags": []any{map[string]any{"Key": "k", "Value": ""}}}},
		"NetworkInterfaces":   []any{map[string]any{"DeviceIndex": int64(0), "Groups": []any{"sg-3"}}},
	}, in)
	assert.Equal(t, &sdkec2.Reservation{ReservationId: new("r-1"), Instances: []*sdkec2.Instance{{
		InstanceId: new("i-1"), PublicIpAddress: new("192.0.2.1"), LaunchTime: &launched, EbsOptimized: new(true),
		State: &sdkec2.InstanceState{Code: new(int64(16)), Name: new("running")},
	}}}, out)
	_, err = c.DeleteVpc(&sdkec2.DeleteVpcInput{VpcId: new("vpc-1")})
	var failure awserr.RequestFailure
	require.ErrorAs(t, err, &failure)
	assert.Equal(t, "DependencyViolation in use "+requestID, failure.Code()+" "+failure.Message()+" "+failure.RequestID())
}
