package apigateway

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/acm"
	sdk "github.com/aws/aws-sdk-go/service/apigatewayv2"
	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func testProxy(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n)
	cors := &sdk.Cors{AllowOrigins: []*string{new("https://app.test")}, AllowMethods: []*string{new("PUT")}}
	f.create(&sdk.CreateApiInput{CorsConfiguration: cors})
	files := f.integration("/store/{proxy}")
	files.RequestParameters = aws.StringMap(map[string]string{
		"overwrite:header.x-name": "${request.body.pets[0].name} at ${context.stage}", "remove:querystring.key": "''",
	})
	files.ResponseParameters = map[string]map[string]*string{
		"200": {"overwrite:statuscode": new("201"), "append:header.x-method": new("$response.body.Method")},
	}
	must(f.CreateRoute(f.route("PUT /files/{proxy+}", files)))(t)
	must(f.CreateRoute(f.route("GET /slow", f.integration("/hang").SetTimeoutInMillis(50))))(t)
	must(f.CreateRoute(f.route("GET /limited", f.integration("/"))))(t)
	limit := &sdk.RouteSettings{ThrottlingBurstLimit: aws.Int64(1), ThrottlingRateLimit: aws.Float64(0.0001)}
	must(f.CreateStage(&sdk.CreateStageInput{
		ApiId: f.id, StageName: new("$default"), AutoDeploy: new(true),
		RouteSettings: map[string]*sdk.RouteSettings{"GET /limited": limit},
	}))(t)
	f.await(http.StatusOK, "GET", "/limited")
	assert.JSONEq(t, `{"message":"Too Many Requests"}`, f.await(429, "GET", "/limited").body)
	assert.JSONEq(t, `{"message":"Not Found"}`, f.await(404, "GET", "/files/a").body)
	assert.JSONEq(t, `{"message":"Service Unavailable"}`, f.await(503, "GET", "/slow").body)
	f.await(http.StatusBadRequest, "PUT", "/files/%2e%2e/secret")

	body := `{"pets":[{"name":"Rex"}]}`
	got := f.send(f.request("PUT", "/files/a%2Fb/c?key=1&q=2", body, "Origin", "https://app.test"))
	require.Equal(t, http.StatusCreated, got.status, got.body)
	seen := got.echo(t)
	assert.Equal(t, "/store/a%2Fb/c?q=2", seen.URI)
	assert.Equal(t, body, seen.Body)
	assert.Equal(t, "Rex at $default", seen.Header.Get("X-Name"))
	assert.Equal(t, "PUT", got.header.Get("X-Method"))
	assert.Equal(t, []string{"https://app.test"}, got.header.Values("Access-Control-Allow-Origin"))
	preflight := f.await(204, "OPTIONS", "/files/a", "Origin", "https://app.test", "Access-Control-Request-Method", "PUT")
	assert.Equal(t, "PUT", preflight.header.Get("Access-Control-Allow-Methods"))

	large := f.send(f.request("PUT", "/files/a", strings.Repeat("x", 10<<20+1)))
	assert.JSONEq(t, `{"message":"Request Entity Too Large"}`, large.body)

	host := *f.id + ".execute-api.us-east-1.spinifex.internal"
	testkit.Eventually(t, patience, func() (bool, string) { return len(n.Dig(host)) > 0, host + " does not resolve" })
	f.trust(n.Spinifex("ca").Stdout)
	for _, origin := range []string{"https://" + host, n.Endpoint() + "/_/execute-api/" + *f.id} {
		f.origin = origin
		assert.Equal(t, "/store/a", f.await(http.StatusCreated, "PUT", "/files/a").echo(t).URI)
	}
}

func testLogsAndMetrics(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n)
	f.quickCreate()
	logs := cloudwatchlogs.New(n.Session())
	group := new("/aws/http/test")
	must(logs.CreateLogGroup(&cloudwatchlogs.CreateLogGroupInput{LogGroupName: group}))(t)
	must(f.UpdateStage(&sdk.UpdateStageInput{
		ApiId: f.id, StageName: new("$default"),
		AccessLogSettings: &sdk.AccessLogSettings{
			DestinationArn: new("arn:aws:logs:us-east-1:" + n.Account + ":log-group:" + *group + ":*"),
			Format:         new(`$context.status $context.routeKey $context.error.message $context.requestId`),
		},
	}))(t)
	testkit.Eventually(t, patience, func() (bool, string) {
		f.await(http.StatusOK, "GET", "/")
		events := must(logs.FilterLogEvents(&cloudwatchlogs.FilterLogEventsInput{LogGroupName: group}))(t).Events
		return len(events) > 0 && strings.HasPrefix(*events[0].Message, "200 $default - "), fmt.Sprint(events)
	})
	metrics := cloudwatch.New(n.Session())
	testkit.Eventually(t, patience, func() (bool, string) {
		points := must(metrics.GetMetricStatistics(&cloudwatch.GetMetricStatisticsInput{
			Namespace: new("AWS/ApiGateway"), MetricName: new("Count"), Statistics: []*string{new("Sum")},
			Dimensions: []*cloudwatch.Dimension{{Name: new("ApiId"), Value: f.id}}, Period: aws.Int64(60),
			StartTime: new(time.Now().Add(-time.Hour)), EndTime: new(time.Now().Add(time.Minute)),
		}))(t).Datapoints
		return len(points) > 0 && *points[0].Sum > 0, fmt.Sprint(points)
	})
}

// issueCertificate validates a name in its hosted zone.
func issueCertificate(t *testing.T, n *cloud.Node, zone *string, name string) *string {
	client := acm.New(n.Session())
	request := &acm.RequestCertificateInput{DomainName: &name, ValidationMethod: new("DNS")}
	describe := &acm.DescribeCertificateInput{CertificateArn: must(client.RequestCertificate(request))(t).CertificateArn}
	record := must(client.DescribeCertificate(describe))(t).Certificate.DomainValidationOptions[0].ResourceRecord
	createRecord(t, n, zone, &route53.ResourceRecordSet{
		Name: record.Name, Type: record.Type, TTL: aws.Int64(60),
		ResourceRecords: []*route53.ResourceRecord{{Value: record.Value}},
	})
	testkit.Eventually(t, patience, func() (bool, string) {
		status := *must(client.DescribeCertificate(describe))(t).Certificate.Status
		return status == acm.CertificateStatusIssued, status
	})
	return describe.CertificateArn
}

func createRecord(t *testing.T, n *cloud.Node, zone *string, set *route53.ResourceRecordSet) {
	must(route53.New(n.Session()).ChangeResourceRecordSets(&route53.ChangeResourceRecordSetsInput{
		HostedZoneId: zone,
		ChangeBatch:  &route53.ChangeBatch{Changes: []*route53.Change{{Action: new("CREATE"), ResourceRecordSet: set}}},
	}))(t)
}

func testDomains(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n, strings.Fields(`CreateDomainName GetDomainName GetDomainNames UpdateDomainName
		DeleteDomainName CreateApiMapping GetApiMapping GetApiMappings UpdateApiMapping DeleteApiMapping`)...)
	f.quickCreate()
	createZone := &route53.CreateHostedZoneInput{Name: new("shop.test"), CallerReference: new("shop")}
	zone := must(route53.New(n.Session()).CreateHostedZone(createZone))(t).HostedZone.Id
	name := new("api.shop.test")
	certificate := issueCertificate(t, n, zone, *name)
	configs := []*sdk.DomainNameConfiguration{{CertificateArn: certificate}}
	create := &sdk.CreateDomainNameInput{DomainName: new("www.shop.test"), DomainNameConfigurations: configs}
	assert.ErrorContains(t, errOf(f.CreateDomainName(create)), "not covered by the provided certificate")
	must(f.CreateDomainName(create.SetDomainName(*name)))(t)
	assert.ErrorContains(t, errOf(f.CreateDomainName(create)), "already exists")
	must(f.UpdateDomainName(&sdk.UpdateDomainNameInput{DomainName: name, DomainNameConfigurations: configs}))(t)
	target := must(f.GetDomainName(&sdk.GetDomainNameInput{DomainName: name}))(t).DomainNameConfigurations[0]
	for _, kind := range []string{"A", "AAAA"} {
		createRecord(t, n, zone, &route53.ResourceRecordSet{Name: name, Type: &kind, AliasTarget: &route53.AliasTarget{
			DNSName: target.ApiGatewayDomainName, HostedZoneId: target.HostedZoneId, EvaluateTargetHealth: new(false),
		}})
	}
	testkit.Eventually(t, patience, func() (bool, string) { return len(n.Dig(*name)) > 0, "the alias does not resolve" })

	id := must(f.CreateApiMapping(&sdk.CreateApiMappingInput{
		DomainName: name, ApiId: f.id, Stage: new("$default"), ApiMappingKey: new("v1/pets"),
	}))(t).ApiMappingId
	f.origin = "https://" + *name
	issued := must(acm.New(n.Session()).GetCertificate(&acm.GetCertificateInput{CertificateArn: certificate}))(t)
	f.trust(*issued.CertificateChain)
	testkit.Eventually(t, patience, func() (bool, string) {
		connection, err := tls.Dial("tcp", httpsAddress+":443", &tls.Config{RootCAs: f.roots, ServerName: *name})
		if err == nil {
			connection.Close()
		}
		return err == nil, fmt.Sprint(err)
	})
	f.awaitURI("/v1/pets/7", "/7")
	f.await(http.StatusNotFound, "GET", "/v1/other")
	must(f.UpdateApiMapping(&sdk.UpdateApiMappingInput{
		DomainName: name, ApiMappingId: id, ApiId: f.id, ApiMappingKey: new(""),
	}))(t)
	f.awaitURI("/v1/other", "/v1/other")
	assert.Equal(t, f.id, must(f.GetApiMapping(&sdk.GetApiMappingInput{DomainName: name, ApiMappingId: id}))(t).ApiId)

	deleteCertificate := &acm.DeleteCertificateInput{CertificateArn: certificate}
	assert.ErrorContains(t, errOf(acm.New(n.Session()).DeleteCertificate(deleteCertificate)), "ResourceInUseException")
	assert.ErrorContains(t, errOf(f.unchecked.DeleteApi(&sdk.DeleteApiInput{ApiId: f.id})), "Remove the API mappings")
	must(f.DeleteApiMapping(&sdk.DeleteApiMappingInput{DomainName: name, ApiMappingId: id}))(t)
	assert.Empty(t, must(f.GetApiMappings(&sdk.GetApiMappingsInput{DomainName: name}))(t).Items)
	must(f.DeleteDomainName(&sdk.DeleteDomainNameInput{DomainName: name}))(t)
	assert.Empty(t, must(f.GetDomainNames(nil))(t).Items)
}
