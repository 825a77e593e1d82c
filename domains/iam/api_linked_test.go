package iam

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/iam/managed"
)

func TestLinkedServices_Table(t *testing.T) {
	services := map[string]string{}
	for service, linked := range linkedServices() {
		assert.NotNil(t, managed.Find("arn:aws:iam::aws:policy"+linkedPath+linked.policy), service)
		assert.LessOrEqual(t, len(linked.role), 64, service)
		assert.Empty(t, services[linked.role], "%s has the role of another service", service)
		services[linked.role] = service
	}
	assert.Equal(t, "ecs.amazonaws.com", services["AWSServiceRoleForECS"])
}
