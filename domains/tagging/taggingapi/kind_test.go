package taggingapi

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestHas_ResourceIsAPath(t *testing.T) {
	apis := Kind{Type: "apigateway:apis"}
	for resource, want := range map[string]bool{
		"/apis/a1":                 true,
		"/apis/a1/stages/$default": true,
		"/apis/":                   false,
		"/restapis/a1":             false,
	} {
		assert.Equal(t, want, apis.Has(aws.ARN{Service: "apigateway", Resource: resource}), resource)
	}
}
