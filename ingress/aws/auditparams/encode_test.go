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
