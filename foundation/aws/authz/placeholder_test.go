package authz

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestIsPlaceholder(t *testing.T) {
	for _, c := range []struct{ service, placeholder, single string }{
		{"s3", "*", "bucket/a*"},
		{"logs", "log-group:*", "log-group:app:*"},
		{"autoscaling", "autoScalingGroup:*:autoScalingGroupName/a", "autoScalingGroup:1:autoScalingGroupName/a*?"},
		{"cloudwatch", "alarm:*", "alarm:a*"},
		{"secretsmanager", "secret:a-??????", "secret:a-abcdef"},
	} {
		action := c.service + ":Describe"
		assert.True(t, IsPlaceholder(action, aws.ARN{Service: c.service, Resource: c.placeholder}), c.placeholder)
		assert.False(t, IsPlaceholder(action, aws.ARN{Service: c.service, Resource: c.single}), c.single)
	}
}
