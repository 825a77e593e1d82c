package cloudtrail

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestResourceOf_Types(t *testing.T) {
	for arn, want := range map[string]string{
		"arn:aws:sqs:us-east-1:111122223333:orders":                  "AWS::SQS::Queue",
		"arn:aws:lambda:us-east-1:111122223333:function:resize":      "AWS::Lambda::Function",
		"arn:aws:rds:us-east-1:111122223333:pg:tuned":                "AWS::RDS::DBParameterGroup",
		"arn:aws:apigateway:us-east-1::/apis/a1/routes":              "AWS::ApiGatewayV2::Api",
		"arn:aws:ec2:us-east-1:111122223333:security-group/sg-0a1b2": "AWS::EC2::SecurityGroup",
	} {
		got, _ := resourceOf(arn)
		assert.Equal(t, want, got)
	}
}
