package apinames

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestParseAmazon_APINames(t *testing.T) {
	for name, want := range map[string]Amazon{
		"sts.us-east-1.amazonaws.com":                  {"sts", "us-east-1"},
		"sts.amazonaws.com":                            {"sts", ""},
		"sqs.us-gov-west-1.amazonaws.com":              {"sqs", "us-gov-west-1"},
		"eu-west-1.queue.amazonaws.com":                {"queue", "eu-west-1"},
		"api.ecr.us-east-1.amazonaws.com":              {"api.ecr", "us-east-1"},
		"000000000001.dkr.ecr.us-east-1.amazonaws.com": {"000000000001.dkr.ecr", "us-east-1"},
		"a.b.s3.amazonaws.com":                         {"a.b.s3", ""},
		"a.s3.dualstack.us-east-1.amazonaws.com":       {"a.s3", "us-east-1"},
		"a.s3-eu-west-1.amazonaws.com":                 {"a.s3", "eu-west-1"},
		"s3-external-1.amazonaws.com":                  {"s3", ""},
		"a.s3-accelerate.amazonaws.com":                {"a.s3-accelerate", ""},
		"eks-auth.us-east-1.api.aws":                   {"eks-auth", "us-east-1"},
		"iam.global.api.aws":                           {"iam", ""},
		"ec2.cn-north-1.amazonaws.com.cn":              {"ec2", "cn-north-1"},
	} {
		got, ok := ParseAmazon(name)
		assert.True(t, ok, name)
		assert.Equal(t, want, got, name)
	}
}

func TestParseAmazon_OtherNames(t *testing.T) {
	for _, name := range []string{
		"amazonaws.com", "aws.amazon.com", "checkip.amazonaws.com", "awscli.amazonaws.com", "public.ecr.aws",
		"truststore.pki.rds.amazonaws.com", "db.abc.us-east-1.rds.amazonaws.com", "web-1.us-east-1.elb.amazonaws.com",
		"web-1.elb.us-east-1.amazonaws.com", "abc.execute-api.us-east-1.amazonaws.com",
		"ec2-192-0-2-1.eu-west-1.compute.amazonaws.com", "a.s3-website-us-east-1.amazonaws.com",
		"a.s3-website.eu-west-1.amazonaws.com", "sts.amazonaws.com.example.org", "s3.notamazonaws.com",
	} {
		_, ok := ParseAmazon(name)
		assert.False(t, ok, name)
	}
}
