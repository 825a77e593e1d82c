package apigateway

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
)

func TestDeployment_IsACopyThatAStageCanReturnTo(t *testing.T) {
	r := newRig(t)
	id := r.createAPI()
	r.do(`POST /apis/%s/stages {"stageName":"prod"}`, id)
	r.refuses(badRequest, "no routes", "POST /apis/%s/deployments {}", id)
	r.do(`POST /apis/%s/routes {"routeKey":"GET /a"}`, id)
	r.refuses(badRequest, "does not exist", `POST /apis/%s/deployments {"stageName":"none"}`, id)
	assert.Empty(t, r.do("GET /apis/%s/deployments", id).each("deploymentId"))
	assert.Nil(t, r.served(id, "/prod/a"))

	first := r.do(`POST /apis/%s/deployments {"stageName":"prod"}`, id).text("deploymentId")
	r.do(`POST /apis/%s/routes {"routeKey":"GET /b"}`, id)
	assert.Equal(t, []string{"prod", "GET /a"}, r.served(id, "/prod/a"))
	second := r.do(`POST /apis/%s/deployments {"stageName":"prod"}`, id).text("deploymentId")
	assert.Equal(t, []string{"prod", "GET /a", "GET /b"}, r.served(id, "/prod/a"))
	r.refuses(badRequest, "prod", "DELETE /apis/%s/deployments/%s", id, second)

	r.do(`PATCH /apis/%s/stages/prod {"deploymentId":%q}`, id, first)
	r.do(`PATCH /apis/%s/stages/prod {"deploymentId":""}`, id)
	r.do("DELETE /apis/%s/deployments/%s", id, second)
	assert.Equal(t, []string{"prod", "GET /a"}, r.served(id, "/prod/a"))
	assert.Nil(t, r.served(id, "/PROD/a"))

	other := r.createAPI()
	r.refuses(notFound, "deployment", "DELETE /apis/%s/deployments/%s", other, first)
	r.refuses(badRequest, "does not exist", `POST /apis/%s/stages {"stageName":"s","deploymentId":%q}`, other, first)
}

func TestAutoDeploy_PrunesOnlyUnusedAutomaticDeployments(t *testing.T) {
	r := newRig(t)
	id := r.createAPI("GET /first")
	pinned := r.do(`POST /apis/%s/stages {"stageName":"$default","autoDeploy":true}`, id).text("deploymentId")
	r.do(`POST /apis/%s/stages {"stageName":"pinned","deploymentId":%q}`, id, pinned)
	manual := r.do("POST /apis/%s/deployments {}", id).text("deploymentId")
	r.refuses(badRequest, "AutoDeploy", `PATCH /apis/%s/stages/$default {"deploymentId":%q}`, id, manual)

	var automatic []string
	for i := range 10 {
		r.do(`POST /apis/%s/routes {"routeKey":"GET /%d"}`, id, i)
		automatic = append(automatic, r.do("GET /apis/%s/stages/$default", id).text("deploymentId"))
	}
	kept := append(automatic[len(automatic)-keptAutoDeployments-1:], pinned, manual)
	assert.ElementsMatch(t, kept, r.do("GET /apis/%s/deployments", id).each("deploymentId"))
	assert.Len(t, r.served(id, "/unknown"), 12)
	assert.Equal(t, []string{"pinned", "GET /first"}, r.served(id, "/pinned"))
}

func TestDeleteAPI_AtAllLimits(t *testing.T) {
	r := newRig(t)
	id := r.createAPI("GET /")
	for i := range maxStages {
		r.do(`POST /apis/%s/stages {"stageName":"s%d","autoDeploy":true}`, id, i)
	}
	for range maxDeployments {
		r.do("POST /apis/%s/deployments {}", id)
	}
	r.refuses(conflict, "already exists", `POST /apis/%s/stages {"stageName":"s0"}`, id)
	r.refuses(conflict, "limit is 10", `POST /apis/%s/stages {"stageName":"more"}`, id)
	r.refuses(conflict, "limit is 50", "POST /apis/%s/deployments {}", id)
	r.do("DELETE /apis/%s", id)
}

func TestCreateStage_InvalidInput(t *testing.T) {
	r := newRig(t)
	id := r.createAPI("GET /")
	for _, name := range []string{"a/b", "a b", "..", "$other", strings.Repeat("a", 129)} {
		r.refuses(badRequest, "Stage name", `POST /apis/%s/stages {"stageName":%q}`, id, name)
	}
	const create = `POST /apis/%s/stages {"stageName":"s",%s}`
	for members, message := range map[string]string{
		`"stageVariables":{"a-b":"1"}`:                              "stage variable",
		`"stageVariables":{"host":"user@host"}`:                     "stage variable",
		`"clientCertificateId":"c"`:                                 "not supported",
		`"defaultRouteSettings":{"loggingLevel":"INFO"}`:            "Execution logs",
		`"defaultRouteSettings":{"throttlingBurstLimit":-1}`:        "Throttling",
		`"defaultRouteSettings":{"throttlingRateLimit":"NaN"}`:      "Throttling",
		`"defaultRouteSettings":{"throttlingRateLimit":"Infinity"}`: "Throttling",
		`"routeSettings":{"GET /":{"throttlingRateLimit":-1}}`:      "Throttling",
	} {
		r.refuses(badRequest, message, create, id, members)
	}
	r.refuses(notFound, "GET /none", create, id, `"routeSettings":{"GET /none":{}}`)
	assert.Empty(t, r.do("GET /apis/%s/stages", id).each("stageName"))
}

func TestUpdateStage_MergesSettings(t *testing.T) {
	r := newRig(t)
	id := r.createAPI("GET /")
	r.do(`POST /apis/%s/stages {"stageName":"s","stageVariables":{"a":"1","b":"2"},
		"routeSettings":{"GET /":{"throttlingBurstLimit":5}}}`, id)
	updated := r.do(`PATCH /apis/%s/stages/s {"stageVariables":{"a":"","c":"3"},
		"routeSettings":{"GET /":{"throttlingRateLimit":2}}}`, id)
	assert.Equal(t, map[string]any{"b": "2", "c": "3"}, updated["stageVariables"])
	assert.Equal(t, map[string]any{"GET /": map[string]any{"throttlingBurstLimit": 5.0, "throttlingRateLimit": 2.0}},
		updated["routeSettings"])

	r.refuses(badRequest, "Throttling", `PATCH /apis/%s/stages/s {"stageVariables":{"d":"4"},
		"defaultRouteSettings":{"throttlingRateLimit":-1},"routeSettings":{"GET /":{"throttlingRateLimit":9}}}`, id)
	assert.Equal(t, updated, r.do("GET /apis/%s/stages/s", id))

	const deleteSettings = "DELETE /apis/%s/stages/s/routesettings/GET%%20%%2F"
	r.do(deleteSettings, id)
	r.refuses(notFound, "route settings", deleteSettings, id)
}

func TestStage_AccessLogNeedsTheAccountsLogGroup(t *testing.T) {
	r := newRig(t)
	describe := func(
		context.Context, *aws.Call, *logs.DescribeLogGroupsRequest,
	) (*logs.DescribeLogGroupsResponse, error) {
		return &logs.DescribeLogGroupsResponse{LogGroups: []logs.LogGroup{{LogGroupName: new("access")}}}, nil
	}
	r.host.Calls = &awstest.Invoker{Operations: []aws.Operation{
		aws.NewOperation(logs.Service, logs.OpDescribeLogGroups, false, nil, describe),
	}}
	id := r.createAPI()
	const create = `POST /apis/%s/stages {"stageName":"s","accessLogSettings":{"destinationArn":%q,"format":%q}}`
	const format = "$context.requestId"
	group := logsapi.GroupARN(domaintest.Region, owner, "access")
	r.refuses(badRequest, "this account", create, id, strings.Replace(group, owner, stranger, 1), format)
	r.refuses(badRequest, "does not exist", create, id, strings.TrimSuffix(group, "ess"), format)
	r.refuses(badRequest, "must include", create, id, group, "$context.status")
	r.refuses(badRequest, "single line", create, id, group, format+"\nmore")

	settings := r.do(create, id, group+":*", format)["accessLogSettings"]
	assert.Equal(t, map[string]any{"destinationArn": group, "format": format}, settings)
	r.do("DELETE /apis/%s/stages/s/accesslogsettings", id)
	assert.NotContains(t, r.do("GET /apis/%s/stages/s", id), "accessLogSettings")
}
