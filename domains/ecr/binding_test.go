package ecr

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPrincipalIDs_PolicyReplacedByEarlierRelease(t *testing.T) {
	ids := map[string]string{"user": "AIDAFIRST"}
	var r repository
	r.setPolicy("first", "first", ids)
	assert.Equal(t, ids, r.principalIDs())
	r.Policy = "second"
	assert.Nil(t, r.principalIDs())
}
