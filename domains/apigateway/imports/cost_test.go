package imports

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParse_RepeatedText(t *testing.T) {
	head := "openapi: 3.0.1\nx-text: &a " + strings.Repeat("x", 100<<10) + "\n"
	aliases := func(count int) string {
		return head + "x-amazon-apigateway-cors: {allowHeaders: [" + strings.Repeat("*a, ", count) + "]}"
	}
	_, err := Parse(aliases(2), "")
	require.NoError(t, err)
	_, err = Parse(aliases(10_000), "")
	assert.ErrorContains(t, err, "aliases expand")

	inherited := head + `security: [{auth: [*a]}]
components:
  securitySchemes:
    auth:
      x-amazon-apigateway-authorizer:
        type: jwt
        identitySource: $request.header.Authorization
        jwtConfiguration: {issuer: "https://example.test", audience: [app]}
paths:
`
	for i := range 300 {
		inherited += fmt.Sprintf("  /p%d: {get: {}}\n", i)
	}
	_, err = Parse(inherited, "")
	assert.ErrorContains(t, err, "scopes of all routes")
}
