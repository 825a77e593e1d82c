package ec2api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEndpoint_Signing(t *testing.T) {
	for service, want := range map[string]string{
		"iam": "iam", "us-east-1.ecr": "ecr", "us-east-1.ecr.api": "ecr", "us-east-1.ecr.dkr": "ecr",
		"us-east-1.bedrock-runtime": "bedrock", "us-east-1.eks-auth": "eks-auth",
	} {
		assert.Equal(t, want, (&Endpoint{Service: "com.amazonaws." + service}).Signing())
	}
}
