package auditparams

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestEncode_Spelling(t *testing.T) {
	for _, c := range []struct {
		model, operation string
		part             Part
		value            any
		want             string
	}{
		{"rds", "ModifyDBInstance", Request,
			&rds.ModifyDBInstanceMessage{DBInstanceIdentifier: new("db"), MasterUserPassword: new("p")},
			`{"dBInstanceIdentifier":"db","masterUserPassword":` + hiddenValue + `}`},
		{"ec2", "StopInstances", Request, &ec2.StopInstancesRequest{InstanceIds: []string{"i-1"}, Force: new(false)},
			`{"instancesSet":{"items":[{"instanceId":"i-1"}]},"force":false}`},
		{"ec2", "RunInstances", Response, &ec2.Reservation{Instances: []ec2.Instance{{InstanceId: new("i-1")}, {}}},
			`{"instancesSet":{"items":[{"instanceId":"i-1"}]}}`},
		{"s3", "PutObject", DataRequest, &s3.PutObjectRequest{Bucket: new("b"), Key: new("\"\x00\xff")},
			`{"bucketName":"b","key":"\"\u0000\ufffd"}`},
		{"cloudwatch", "PutMetricAlarm", Request,
			&cloudwatch.PutMetricAlarmInput{AlarmName: new("a"), Threshold: new(math.NaN())}, `{"alarmName":"a"}`},
		{"iam", "CreateOpenIDConnectProvider", Request,
			&iam.CreateOpenIDConnectProviderRequest{Url: new("https://user:p/w@idp.test/a?token=t")},
			`{"url":"https://idp.test/a"}`},
	} {
		model := testkit.Must(models.Load(c.model))(t)
		got, truncated := new(Encoder).Encode(model, c.operation, c.part, c.value, 1000)
		assert.JSONEq(t, c.want, string(got))
		assert.False(t, truncated)
	}
}

// The expected forms are those of records from AWS in the data set invictus-ir/aws_dataset.
func TestEncode_IrregularRequests(t *testing.T) {
	for _, c := range []struct {
		model, operation string
		value            any
		input, want      string
	}{
		{"ec2", "RunInstances", &ec2.RunInstancesRequest{},
			`{"ImageId":"ami-1","MinCount":1,"NetworkInterfaces":[{"DeviceIndex":0}]}`,
			`{"instancesSet":{"items":[{"imageId":"ami-1","minCount":1}]},
			"networkInterfaceSet":{"items":[{"deviceIndex":0}]}}`},
		{"ec2", "CreateSecurityGroup", &ec2.CreateSecurityGroupRequest{},
			`{"Description":"d"}`, `{"groupDescription":"d"}`},
		{"ec2", "ModifySnapshotAttribute", &ec2.ModifySnapshotAttributeRequest{},
			`{"CreateVolumePermission":{"Remove":[{"UserId":"1"}]}}`,
			`{"attributeType":"CREATE_VOLUME_PERMISSION",
			"createVolumePermission":{"remove":{"items":[{"userId":"1"}]}}}`},
		{"ec2", "DeleteFlowLogs", &ec2.DeleteFlowLogsRequest{},
			`{"FlowLogIds":["fl-1"]}`, `{"DeleteFlowLogsRequest":{"FlowLogId":{"content":"fl-1"}}}`},
		{"ec2", "CreateNatGateway", &ec2.CreateNatGatewayRequest{},
			`{"TagSpecifications":[{"Tags":[{"Key":"a"},{"Key":"b"}]}]}`,
			`{"CreateNatGatewayRequest":{"TagSpecification":{"Tag":[{"Key":"a"},{"Key":"b"}]}}}`},
		{"s3", "PutBucketTagging", &s3.PutBucketTaggingRequest{},
			`{"Tagging":{"TagSet":[{"Key":"a"}]}}`, `{"Tagging":{"TagSet":{"Tag":{"Key":"a"}}}}`},
		{"s3", "PutBucketLifecycleConfiguration", &s3.PutBucketLifecycleConfigurationRequest{},
			`{"LifecycleConfiguration":{"Rules":[{"ID":"a"}]}}`, `{"LifecycleConfiguration":{"Rule":{"ID":"a"}}}`},
	} {
		assert.NoError(t, json.Unmarshal([]byte(c.input), c.value))
		got, _ := new(Encoder).Encode(testkit.Must(models.Load(c.model))(t), c.operation, Request, c.value, 1000)
		assert.JSONEq(t, c.want, string(got))
	}
}

func TestEncode_Policies(t *testing.T) {
	padded := "{" + strings.Repeat("\t", 2000) + `"Id":"a"}`
	in := &iam.PutRolePolicyRequest{PolicyDocument: &padded}
	got, _ := new(Encoder).Encode(testkit.Must(models.Load("iam"))(t), "PutRolePolicy", Request, in, 1000)
	assert.JSONEq(t, `{"policyDocument":"{\"Id\":\"a\"}"}`, string(got))

	model := testkit.Must(models.Load("s3"))(t)
	deep := `{"Id":` + strings.Repeat("[", 50) + strings.Repeat("]", 50) + "}"
	long := `{"Id":"` + strings.Repeat("<", 500) + `"}`
	for policy, start := range map[string]string{padded: `{"Id":"a"}`, "{": `"`, deep: `"`, long: `"`} {
		in := &s3.PutBucketPolicyRequest{Policy: &policy}
		got, _ := new(Encoder).Encode(model, "PutBucketPolicy", Request, in, 1000)
		assert.Contains(t, string(got), `"bucketPolicy":`+start)
		assert.True(t, json.Valid(got))
	}
}

func TestEncode_Limit(t *testing.T) {
	model := testkit.Must(models.Load("iam"))(t)
	in := &iam.CreateRoleRequest{RoleName: new("deploy"), AssumeRolePolicyDocument: new(strings.Repeat("<é", 20))}
	for range 100 {
		in.Tags = append(in.Tags, iam.Tag{Key: new("key"), Value: new("value")})
	}
	var encoder Encoder
	for limit := 30; limit < 400; limit++ {
		got, truncated := encoder.Encode(model, "CreateRole", Request, in, limit)
		assert.True(t, truncated)
		assert.Less(t, len(testkit.Must(json.Marshal(got))(t)), limit+40)
		assert.Contains(t, string(got), `"roleName":"deploy"`)
	}
}

func BenchmarkEncode(b *testing.B) {
	model := testkit.Must(models.Load("iam"))(b)
	in := &iam.AttachRolePolicyRequest{RoleName: new("web"), PolicyArn: new("arn:aws:iam::aws:policy/ReadOnlyAccess")}
	var encoder Encoder
	for b.Loop() {
		encoder.Encode(model, "AttachRolePolicy", Request, in, 1000)
	}
}
