package cloudmap

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAffectsZones(t *testing.T) {
	service := &registry{}
	assert.False(t, affectsZones(nil, nil, service), "a new service")
	assert.True(t, affectsZones(nil, service, &registry{}), "an updated service")
	assert.True(t, affectsZones(nil, service, nil), "a deleted service")
	for _, created := range []any{&namespace{}, &instance{}, &operation{}} {
		assert.True(t, affectsZones(nil, nil, created), "a new %T", created)
	}
}
