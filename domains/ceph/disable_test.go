package ceph

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
)

func TestCheckNoStrays(t *testing.T) {
	probe := cephapi.CheckImagePrefix + "n1.mapper"
	assert.NoError(t, checkNoStrays([]string{probe}))
	assert.ErrorContains(t, checkNoStrays([]string{probe, "stray"}), "such as stray")
}
