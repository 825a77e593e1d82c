package lambda

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/apigateway"
	"github.com/aws/aws-sdk-go/service/apigatewayv2"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

const (
	proxied   = "proxied"
	apiRounds = 5
)

// deployedAPI is an API in front of the function, with its measurements.
type deployedAPI struct {
	name      string
	newClient func() *client
	times     []time.Duration
	rates     []float64
}

// apiServer is Spinifex or its peer.
type apiServer struct {
	lab       *lambdalab.Lab
	functions *lambda.Lambda
	// stagePath formats the path of an API's stage from the API's ID.
	stagePath string
}

func (s apiServer) functionARN(b *testing.B) string {
	found, err := s.functions.GetFunction(&lambda.GetFunctionInput{FunctionName: new(proxied)})
	require.NoError(b, err)
	return *found.Configuration.FunctionArn
}

// restAPI has a method on each resource but the root, and calls the last.
func (s apiServer) restAPI(b *testing.B, name string, resources int) *deployedAPI {
	apis := apigateway.New(s.lab.Node.Session(), &s.functions.Config)
	uri := "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/" + s.functionARN(b) + "/invocations"
	api, err := apis.CreateRestApi(&apigateway.CreateRestApiInput{Name: &name})
	require.NoError(b, err)
	root, err := apis.GetResources(&apigateway.GetResourcesInput{RestApiId: api.Id})
	require.NoError(b, err)
	var path string
	for i := range resources - 1 {
		path = fmt.Sprint("orders", i)
		resource, err := apis.CreateResource(&apigateway.CreateResourceInput{
			RestApiId: api.Id, ParentId: root.Items[0].Id, PathPart: &path,
		})
		require.NoError(b, err)
		_, err = apis.PutMethod(&apigateway.PutMethodInput{
			RestApiId: api.Id, ResourceId: resource.Id, HttpMethod: new("GET"), AuthorizationType: new("NONE"),
		})
		require.NoError(b, err)
		_, err = apis.PutIntegration(&apigateway.PutIntegrationInput{
			RestApiId: api.Id, ResourceId: resource.Id, HttpMethod: new("GET"),
			Type: new("AWS_PROXY"), IntegrationHttpMethod: new("POST"), Uri: &uri,
		})
		require.NoError(b, err)
	}
	_, err = apis.CreateDeployment(&apigateway.CreateDeploymentInput{RestApiId: api.Id, StageName: new("prod")})
	require.NoError(b, err)
	return s.await(b, name, *api.Id, path)
}

func (s apiServer) httpAPI(b *testing.B, format string) *deployedAPI {
	apis := apigatewayv2.New(s.lab.Node.Session())
	api, err := apis.CreateApi(&apigatewayv2.CreateApiInput{Name: &format, ProtocolType: new("HTTP")})
	require.NoError(b, err)
	integration, err := apis.CreateIntegration(&apigatewayv2.CreateIntegrationInput{
		ApiId: api.ApiId, IntegrationType: new("AWS_PROXY"), IntegrationUri: new(s.functionARN(b)),
		PayloadFormatVersion: &format,
	})
	require.NoError(b, err)
	_, err = apis.CreateRoute(&apigatewayv2.CreateRouteInput{
		ApiId: api.ApiId, RouteKey: new("GET /orders"), Target: new("integrations/" + *integration.IntegrationId),
	})
	require.NoError(b, err)
	stage := &apigatewayv2.CreateStageInput{ApiId: api.ApiId, StageName: new("prod"), AutoDeploy: new(true)}
	_, err = apis.CreateStage(stage)
	require.NoError(b, err)
	return s.await(b, "HTTP API, payload format "+format, *api.ApiId, "orders")
}

func (s apiServer) await(b *testing.B, name, id, path string) *deployedAPI {
	url := s.functions.Endpoint + fmt.Sprintf(s.stagePath, id) + path
	request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, url, nil)
	require.NoError(b, err)
	newClient := func() *client { return connect(b, s.functions.Config.HTTPClient, request) }
	machinelab.Await(b, func() (bool, string) {
		err := newClient().invoke()
		return err == nil, fmt.Sprint(name, ": ", err)
	})
	return &deployedAPI{name: name, newClient: newClient}
}

func measureAPIs(b *testing.B, all []*deployedAPI) {
	const burst = 20
	for range warmCalls / burst {
		for _, api := range all {
			c := api.newClient() // the peer closes long-lived connections
			for range burst {
				api.times = append(api.times, c.timed(b))
			}
			require.NoError(b, c.conn.Close())
		}
	}
	for range apiRounds + 1 {
		for _, api := range all {
			api.rates = append(api.rates, callsASecond(b, api.newClient))
		}
	}
}

func BenchmarkAPIs(b *testing.B) {
	page := report.Report{
		Name: "REST APIs",
		Setup: []string{
			"GET requests to one Python function behind a proxy integration, with default settings",
			"requests to Spinifex use HTTPS, and those to ministack use HTTP",
			fmt.Sprintf("one request: the median of %d from one client, in alternating bursts", warmCalls),
			fmt.Sprintf("requests/s: %d clients; median of %d alternating rounds of %s",
				throughputClients, apiRounds, roundTime),
		},
		Columns: []string{"API", "one request", "requests/s"},
	}
	f := python()
	f.source = "def handler(event, context):\n    return {'statusCode': 200, 'body': '" + answer + "'}\n"
	lab := lambdalab.Start(b, machinelab.Options{Binary: binary})
	lab.Deploy(proxied, lambdalab.Behavior{}, f.change(lab))
	lab.Permit(proxied, "apigateway.amazonaws.com")
	ours := apiServer{lab, lab.Lambda, "/_/execute-api/%s/prod/"}
	theirs := apiServer{lab, startMinistack(b, lab, proxied, f), "/restapis/%s/prod/_user_request_/"}

	small := ours.restAPI(b, "REST API, 3 resources", 3)
	large := ours.restAPI(b, "REST API, 300 resources", 300)
	sameEvent := ours.httpAPI(b, "1.0")
	peer := theirs.restAPI(b, "ministack's REST API, 3 resources", 3)
	all := []*deployedAPI{small, large, sameEvent, ours.httpAPI(b, "2.0"), peer}
	measureAPIs(b, all)

	for _, api := range all {
		rate := fmt.Sprintf("%.0f", warmMedian(api.rates))
		page.Rows = append(page.Rows, []string{api.name, milliseconds(report.Median(api.times)), rate})
		if api != peer {
			page.Time(api.name+", one request", report.Median(api.times))
			page.Rate(api.name+", requests/s", warmMedian(api.rates))
		}
	}
	for _, api := range []*deployedAPI{small, large} {
		cost := report.Ratio(report.Median(api.times), report.Median(sameEvent.times))
		lead := warmMedian(api.rates) / warmMedian(peer.rates)
		page.Goals = append(page.Goals,
			report.Goal{What: api.name + ": time to an HTTP API's with the same event", Value: cost, Limit: 1.1},
			report.Goal{What: api.name + ": requests to ministack's", Value: lead, Limit: 5, AtLeast: true})
	}
	require.NoError(b, page.Publish(*out))
}
