package conformance

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	ownNetwork   = "127.0.0.0/8"
	otherNetwork = "192.0.2.0/24"
)

// directlyFrom returns a condition that is true only if a request from the network has each of several global keys.
func directlyFrom(network string) string {
	return `"IpAddress":{"aws:SourceIp":"` + network + `"},"Bool":{"aws:ViaAWSService":"false"},
		"StringEquals":{"aws:RequestedRegion":"us-east-1"},"Null":{"aws:CurrentTime":"false",
		"aws:SecureTransport":"false","aws:UserAgent":"false","aws:ResourceAccount":"false"}`
}

// otherEntrances checks the global keys of requests that are not signed calls of an API.
func (g guardRig) otherEntrances() {
	// A request that is admitted must not start a sandbox.
	g.ok(g.node, `lambda PutFunctionConcurrency {"FunctionName":"plain","ReservedConcurrentExecutions":0}`)
	url := g.member("FunctionUrl",
		g.ok(g.node, `lambda CreateFunctionUrlConfig {"FunctionName":"plain","AuthType":"AWS_IAM"}`))
	urlID, _, _ := strings.Cut(url[strings.Index(url, "//")+2:], ".")
	api := g.createSignedAPI()
	issuer := testkit.StartIssuer(g.t)
	provider := g.member("OpenIDConnectProviderArn", g.ok(g.node, `iam CreateOpenIDConnectProvider {"Url":"`+issuer.URL+
		`","ThumbprintList":["`+issuer.Thumbprint()+`"],"ClientIDList":["sts.amazonaws.com"]}`))

	for _, c := range []struct{ name, network, want string }{
		{"admitted", otherNetwork, "429 500 200 400 200"},
		{"denied", ownNetwork, "403 403 403 403 403"},
	} {
		g.script.kept["who"] = c.name
		trusted := `"Principal":{"Federated":"` + provider + `"},"Action":"sts:AssumeRoleWithWebIdentity"`
		g.ok(g.node, `iam CreateRole {"RoleName":"$who","AssumeRolePolicyDocument":`+quotedPolicy(
			`{"Effect":"Allow",`+trusted+`}`,
			`{"Effect":"Deny",`+trusted+`,"Condition":{`+directlyFrom(c.network)+`}}`)+`}`)
		assume := `sts AssumeRoleWithWebIdentity {"RoleArn":"arn:aws:iam::$account:role/$who","RoleSessionName":"web",
			"WebIdentityToken":"` + issuer.Token(g.t, nil) + `"}`

		g.ok(g.node, `iam CreateUser {"UserName":"$who"}`)
		g.ok(g.node, `iam PutUserPolicy {"UserName":"$who","PolicyName":"p","PolicyDocument":`+quotedPolicy(
			allowEverything, `{"Effect":"Deny","NotAction":"ecr:GetAuthorizationToken","Resource":"*",
			"Condition":{`+directlyFrom(c.network)+`}}`)+`}`)
		created := g.ok(g.node, `iam CreateAccessKey {"UserName":"$who"}`)
		key := cloud.Key{
			Account: g.node.Account, ID: g.member("AccessKeyId", created), Secret: g.member("SecretAccessKey", created),
		}
		user := g.node.As(g.t, key)
		visit := g.browser(g.member("authorizationToken", g.ok(user, `ecr GetAuthorizationToken {}`)))
		proof := fmt.Sprintf(`{"accessKeyId":%q,"secretAccessKey":%q}`, key.ID, key.Secret)
		require.Equal(g.t, http.StatusOK, visit("POST", "/console/api/SignIn", proof))

		assert.Equal(g.t, c.want, fmt.Sprint(
			user.Send("lambda", "GET", "/_/lambda-url/"+urlID+"/", "", "").Status,
			user.Send("execute-api", "GET", "/_/execute-api/"+api+"/signed", "", "").Status,
			visit("GET", "/v2/keyed/tags/list", ""),
			visit("POST", "/console/api/TraceNetwork", `{"resource":"network-interface/eni-00000000"}`),
			g.send(user, assume).Status,
		), "function URL, HTTP API, registry, console and web identity")
	}
}

// createSignedAPI returns the ID of an API whose route /signed needs IAM. The API may not invoke its function, so a
// request that is admitted ends with status 500.
func (g guardRig) createSignedAPI() string {
	id := g.member("apiId", g.ok(g.node, `apigatewayv2 CreateApi {"Name":"a","ProtocolType":"HTTP"}`))
	g.script.kept["api"] = id
	integration := g.member("integrationId", g.ok(g.node, `apigatewayv2 CreateIntegration {"ApiId":"$api",
		"IntegrationType":"AWS_PROXY","PayloadFormatVersion":"2.0",
		"IntegrationUri":"arn:aws:lambda:us-east-1:$account:function:plain"}`))
	g.ok(g.node, `apigatewayv2 CreateRoute {"ApiId":"$api","RouteKey":"GET /signed","AuthorizationType":"AWS_IAM",
		"Target":"integrations/`+integration+`"}`)
	g.ok(g.node, `apigatewayv2 CreateStage {"ApiId":"$api","StageName":"\u0024default","AutoDeploy":true}`)
	return id
}

// browser returns a function that sends unsigned requests with a registry's token and the console's cookie.
func (g guardRig) browser(registryToken string) func(method, path, body string) (status int) {
	client := *g.node.Session().Config.HTTPClient
	client.Jar = testkit.Must(cookiejar.New(nil))(g.t)
	return func(method, path, body string) int {
		request, err := http.NewRequestWithContext(g.t.Context(), method, g.node.Endpoint()+path,
			strings.NewReader(body))
		require.NoError(g.t, err)
		request.Header.Set("Authorization", "Basic "+registryToken)
		request.Header.Set("X-Console-Binding", strings.Repeat("b", 32))
		response, err := client.Do(request)
		require.NoError(g.t, err)
		require.NoError(g.t, response.Body.Close())
		return response.StatusCode
	}
}
