package spec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
)

func withRoutes(t *testing.T, keys ...string) *Definition {
	var d Definition
	for _, key := range keys {
		require.NoError(t, d.PutRoute(&api.Route{RouteKey: &key}))
	}
	return &d
}

func TestMatch_Priority(t *testing.T) {
	d := withRoutes(t, "$default", "ANY /{proxy+}", "GET /pets/{proxy+}", "ANY /pets/dog/{id}", "GET /pets/dog/{id}",
		"GET /pets/dog/1", "GET /{kind}/cat", "GET /")
	for request, want := range map[string]string{
		"GET /pets/dog/1":   "GET /pets/dog/1",
		"GET /pets/dog/2":   "GET /pets/dog/{id}",
		"PUT /pets/dog/1":   "ANY /pets/dog/{id}",
		"GET /pets/cat":     "GET /{kind}/cat",
		"GET /pets/cat/1":   "GET /pets/{proxy+}",
		"GET /pets/dog/1/2": "GET /pets/{proxy+}",
		"GET /pets":         "ANY /{proxy+}",
		"GET /":             "GET /",
		"PUT /":             "$default",
	} {
		method, path, _ := strings.Cut(request, " /")
		route, _ := d.Match(method, strings.Split(path, "/"))
		assert.Equal(t, want, *route.RouteKey, request)
	}
	_, variables := withRoutes(t, "GET /{a}/x/{b+}").Match("GET", []string{"1", "x", "2", "3"})
	assert.Equal(t, map[string]Span{"a": {0, 1}, "b": {2, 4}}, variables)
}

func TestPutRoute_Invalid(t *testing.T) {
	d := withRoutes(t, "GET /pets/{id}")
	for _, key := range []string{"", "GET", "get /a", "GET a", "GET /a//b", "GET /{a+}/b", "GET /a{b}", "$connect"} {
		assert.ErrorContains(t, d.PutRoute(&api.Route{RouteKey: &key}), "BadRequestException", key)
	}
	assert.ErrorContains(t, d.PutRoute(&api.Route{RouteKey: new("GET /pets/{name}")}), "ConflictException")
	assert.ErrorContains(t, d.PutRoute(&api.Route{RouteKey: new("GET /"), AuthorizationType: new("JWT")}), "authorizer")
	assert.ErrorContains(t, d.PutRoute(&api.Route{RouteKey: new("GET /"), Target: new("integrations/x")}), "Integration")
	for i := range MaxRoutes - 1 {
		require.NoError(t, d.PutRoute(&api.Route{RouteKey: new(fmt.Sprint("GET /", i))}))
	}
	assert.ErrorContains(t, d.PutRoute(&api.Route{RouteKey: new("GET /")}), "The limit is 300")
}

func TestPutIntegration_Invalid(t *testing.T) {
	mapping := func(key, value string) func(*api.Integration) {
		return func(i *api.Integration) { i.RequestParameters = map[string]string{key: value} }
	}
	for want, change := range map[string]func(*api.Integration){
		"Invalid HTTP endpoint": func(i *api.Integration) { i.IntegrationUri = new("https://{host}/a") },
		"http or https":         func(i *api.Integration) { i.IntegrationUri = new("file:///etc/passwd") },
		"$stageVariables":       func(i *api.Integration) { i.IntegrationUri = new("https://${request.header.h}/") },
		"proxy integrations":    func(i *api.Integration) { i.IntegrationType = new("MOCK") },
		"IntegrationSubtype":    func(i *api.Integration) { i.IntegrationSubtype = new("SQS-SendMessage") },
		"Timeout":               func(i *api.Integration) { i.TimeoutInMillis = new(int32(30001)) },
		"restricted":            mapping("overwrite:header.authorization", "x"),
		"append:path":           mapping("append:path", "/x"),
		"$response.body":        mapping("append:header.a", "$response.body.a"),
	} {
		i := QuickIntegration("https://example.com/{proxy}")
		change(&i)
		assert.ErrorContains(t, new(Definition).PutIntegration(&i), want)
	}
}

func TestExpand_Forms(t *testing.T) {
	got := Expand("$context.a-$context.b.c. ${request.path.d}e $request.header.X-F $default", func(name string) string {
		return "<$" + name + ">"
	})
	assert.Equal(t, "<$context.a>-<$context.b.c>. <$request.path.d>e <$request.header.X-F> $default", got)
}
