package sts_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/sts"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sts"
)

func TestTheTypesAreThoseOfTheTable(t *testing.T) {
	var names []string
	for _, op := range sts.Operations(nil) {
		names = append(names, op.Name)
	}
	assert.ElementsMatch(t, api.Operations(), names)
}
