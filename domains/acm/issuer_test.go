package acm

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAffectsIssuer(t *testing.T) {
	requested := &certificate{}
	assert.True(t, affectsIssuer(nil, nil, requested), "requested")
	assert.True(t, affectsIssuer(nil, requested, &certificate{Chain: [][]byte{{1}}}), "issued")
	assert.False(t, affectsIssuer(nil, nil, &certificate{Imported: true}), "imported")
	assert.False(t, affectsIssuer(nil, requested, nil), "deleted")
}
