package imports

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// samDocument has the forms that SAM generates, and escapes that only JSON has.
const samDocument = `{
	"openapi": "3.0.1", "info": {"title": "pets \ud83d\udc36", "version": "1.0"},
	"servers": [{"url": "https:\/\/example.com\/a\/b"}],
	"tags": [{"name": "httpapi:createdBy", "x-amazon-apigateway-tag-value": "SAM"}],
	"x-amazon-apigateway-cors": {"allowOrigins": ["*"], "maxAge": 600},
	"security": [{"oauth": ["read"]}],
	"paths": {
		"$default": {"x-amazon-apigateway-any-method": {"isDefaultRoute": true, "responses": {},
			"x-amazon-apigateway-integration": {"$ref": "#/components/x-amazon-apigateway-integrations/f"}}},
		"/pets": {
			"get": {"security": [{"NONE": []}],
				"x-amazon-apigateway-integration": {"$ref": "#/components/x-amazon-apigateway-integrations/f"}},
			"put": {"security": [{"AWS_IAM": []}]},
			"post": {"security": [{"guard": []}]}}},
	"components": {
		"x-amazon-apigateway-integrations": {"f": {"type": "aws_proxy", "httpMethod": "POST",
			"payloadFormatVersion": 2.0, "uri": "FUNCTION", "credentials": "arn:aws:iam::111111111111:role/r"}},
		"securitySchemes": {
			"AWS_IAM": {"type": "apiKey", "x-amazon-apigateway-authtype": "awsSigv4"},
			"oauth": {"type": "oauth2", "x-amazon-apigateway-authorizer": {"type": "jwt",
				"identitySource": "$request.header.Authorization",
				"jwtConfiguration": {"issuer": "https://issuer.test", "audience": ["pets"]}}},
			"guard": {"type": "apiKey", "x-amazon-apigateway-authorizer": {"type": "request",
				"identitySource": ["$request.header.A"], "authorizerPayloadFormatVersion": 2.0,
				"authorizerUri": "FUNCTION"}}}}}`

func sam() string {
	return strings.ReplaceAll(samDocument, "FUNCTION", "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/"+
		"arn:aws:lambda:us-east-1:111111111111:function:f/invocations")
}

func TestParse_SAM(t *testing.T) {
	got, err := Parse("\ufeff"+strings.ReplaceAll(sam(), "\n", "\r\n"), "")
	require.NoError(t, err)
	assert.Equal(t, "pets 🐶", got.Title)
	assert.Equal(t, map[string]string{"httpapi:createdBy": "SAM"}, got.Tags)
	assert.EqualValues(t, 600, *got.CORS.MaxAge)
	authorization := map[string]string{}
	for _, r := range got.Definition.Routes {
		authorization[*r.RouteKey] = *r.AuthorizationType
	}
	want := map[string]string{"$default": "JWT", "GET /pets": "NONE", "PUT /pets": "AWS_IAM", "POST /pets": "CUSTOM"}
	assert.Equal(t, want, authorization)
	assert.Len(t, got.Definition.Integrations, 1)
	assert.Len(t, got.Warnings, 2, "two routes have no integration")
	assert.Equal(t, []string{"arn:aws:iam::111111111111:role/r"}, got.Definition.Roles())
}

func TestParse_BasePath(t *testing.T) {
	for mode, key := range map[string]string{"ignore": "GET /pets", "prepend": "GET /a/b/pets", "split": "GET /b/pets"} {
		got, err := Parse(sam(), mode)
		require.NoError(t, err)
		assert.NotNil(t, got.Definition.RouteByKey(key), mode)
	}
}

func TestParse_Invalid(t *testing.T) {
	for body, want := range map[string]string{
		"":                           "OpenAPI",
		"[1]":                        "Invalid OpenAPI input",
		"a: [":                       "Invalid OpenAPI input",
		`{"swagger":"2.0"}`:          "OpenAPI 3",
		strings.Repeat(" ", 1<<20+1): "larger than",
		"openapi: 3.0.1\npaths: &a {/: *a, <<: *a}":                  "Invalid OpenAPI input",
		"openapi: 3.0.1\npaths: {/: {get: {security: [{key: []}]}}}": "security scheme key",
	} {
		_, err := Parse(body, "")
		assert.ErrorContains(t, err, want)
	}
}

func TestKeepAuthorizerIDs_UpdatesRoutes(t *testing.T) {
	first, err := Parse(sam(), "")
	require.NoError(t, err)
	second, err := Parse(sam(), "")
	require.NoError(t, err)
	second.KeepAuthorizerIDs(&first.Definition)
	assert.Equal(t, first.Definition.Authorizers, second.Definition.Authorizers)
	const key = "POST /pets"
	assert.Equal(t, first.Definition.RouteByKey(key).AuthorizerId, second.Definition.RouteByKey(key).AuthorizerId)
}

func TestParse_ExpensiveDocuments(t *testing.T) {
	keys := func(count int) string {
		var text strings.Builder
		for i := range count {
			fmt.Fprintf(&text, "k%d: 1, ", i)
		}
		return "{" + text.String() + "}"
	}
	for body, want := range map[string]string{
		strings.Repeat("a: 1\n", 1000): "is repeated",
		keys(5000):                     "too many keys",
		"a: &a " + keys(1000) + "\nb: [" + strings.Repeat("*a, ", 50) + "]": "too many keys",
		"a: &a [*a]": "Invalid OpenAPI input",
	} {
		_, err := Parse(body, "")
		assert.ErrorContains(t, err, want)
	}
}
