package fronts

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/apigatewayv2"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/aws/aws-sdk-go/service/servicediscovery"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// privateAPI is an API with the stage prod.
type privateAPI struct {
	*site
	client *apigatewayv2.ApiGatewayV2
	id     *string
}

func vpcLink(t *testing.T, s *site) {
	lab := &s.balancers
	client := apigatewayv2.New(s.Node.CheckedSession(t, "apigatewayv2",
		"CreateVpcLink", "GetVpcLink", "GetVpcLinks", "UpdateVpcLink", "DeleteVpcLink"))
	created := elblab.Try(client.CreateApi(&apigatewayv2.CreateApiInput{Name: new("a"), ProtocolType: new("HTTP")})).Must(t)
	a := &privateAPI{site: s, client: client, id: created.ApiId}
	stage := &apigatewayv2.CreateStageInput{ApiId: a.id, StageName: new("prod"), AutoDeploy: new(true)}
	elblab.Try(client.CreateStage(stage)).Must(t)

	// The server admits only the members of the group Open.
	admitted := a.createLink(lab.Open)
	excluded := a.createLink(lab.Behind)
	target := a.startServer()
	balancer := elblab.Try(lab.ELB.CreateLoadBalancer(&elbv2.CreateLoadBalancerInput{
		Name: new("private"), Scheme: new("internal"), Subnets: lab.Subnets, SecurityGroups: []*string{lab.Open},
	})).Must(t).LoadBalancers[0]
	group := lab.Group(elbv2.CreateTargetGroupInput{Name: new("private")}, target)
	listener := lab.Listener(&elblab.Balancer{LoadBalancer: balancer}, "HTTP", 80, elblab.Forward(group))
	service := a.register(target)
	a.addRoute("/balancer", admitted, *listener, 30_000)
	a.addRoute("/service", admitted, service+"?color=blue", 30_000)
	a.addRoute("/none", admitted, service+"?color=red", 30_000)
	a.addRoute("/excluded", excluded, service, 1000)

	a.await("/service?x=1", http.StatusOK, "/prod/service?x=1 4")
	a.await("/balancer", http.StatusOK, "/prod/balancer 4")
	a.await("/none", http.StatusInternalServerError, "Internal Server Error")
	large := send(t, s.gatewayClient(), newRequest(t, "POST", a.url("/service"), strings.Repeat("x", 3<<20)))
	assert.Equal(t, fmt.Sprint("/prod/service ", 3<<20), large.body)

	// The same address is unreachable through the other link until the server's group admits that link's.
	a.await("/excluded", http.StatusServiceUnavailable, "Service Unavailable")
	elblab.Try(lab.EC2.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: lab.Behind,
		IpPermissions: []*ec2.IpPermission{
			{IpProtocol: new("-1"), UserIdGroupPairs: []*ec2.UserIdGroupPair{{GroupId: lab.Behind}}},
		},
	})).Must(t)
	a.await("/excluded", http.StatusOK, "/prod/excluded 4")
	a.removeLinks(admitted, excluded)
}

func (a *privateAPI) createLink(group *string) *string {
	t := a.T
	id := elblab.Try(a.client.CreateVpcLink(&apigatewayv2.CreateVpcLinkInput{
		Name:             new("old"),
		SubnetIds:        a.balancers.Subnets,
		SecurityGroupIds: []*string{group},
		Tags:             map[string]*string{"a": new("1")},
	})).Must(t).VpcLinkId
	elblab.Try(a.client.UpdateVpcLink(&apigatewayv2.UpdateVpcLinkInput{VpcLinkId: id, Name: new("new")})).Must(t)
	link := elblab.Try(a.client.GetVpcLink(&apigatewayv2.GetVpcLinkInput{VpcLinkId: id})).Must(t)
	assert.Equal(t, "new AVAILABLE", *link.Name+" "+*link.VpcLinkStatus)
	tags := &apigatewayv2.GetTagsInput{ResourceArn: new("arn:aws:apigateway:us-east-1::/vpclinks/" + *id)}
	assert.Len(t, elblab.Try(a.client.GetTags(tags)).Must(t).Tags, 1)
	return id
}

// startServer starts a server in the VPC that responds with a request's URI and the size of its body.
func (a *privateAPI) startServer() *elbv2.TargetDescription {
	listener, target := a.balancers.Guest(0, a.balancers.Behind).Listen()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, r.RequestURI, " ", size)
	})}
	go func() { _ = server.Serve(listener) }()
	a.T.Cleanup(func() { _ = server.Close() })
	return target
}

// register returns the ARN of a new Cloud Map service with one instance.
func (a *privateAPI) register(target *elbv2.TargetDescription) string {
	t := a.T
	client := servicediscovery.New(a.Node.Session())
	create := &servicediscovery.CreateHttpNamespaceInput{Name: new("private")}
	id := elblab.Try(client.CreateHttpNamespace(create)).Must(t).OperationId
	operation := &servicediscovery.GetOperationInput{OperationId: id}
	var namespace *string
	machinelab.Await(t, func() (bool, string) {
		got := elblab.Try(client.GetOperation(operation)).Must(t).Operation
		namespace = got.Targets["NAMESPACE"]
		return *got.Status == "SUCCESS", *got.Status
	})
	service := elblab.Try(client.CreateService(&servicediscovery.CreateServiceInput{
		Name: new("web"), NamespaceId: namespace,
	})).Must(t).Service
	elblab.Try(client.RegisterInstance(&servicediscovery.RegisterInstanceInput{
		ServiceId:  service.Id,
		InstanceId: new("one"),
		Attributes: map[string]*string{
			"AWS_INSTANCE_IPV4": target.Id, "AWS_INSTANCE_PORT": new(fmt.Sprint(*target.Port)), "color": new("blue"),
		},
	})).Must(t)
	return *service.Arn
}

func (a *privateAPI) addRoute(path string, link *string, uri string, timeoutMillis int64) {
	integration := elblab.Try(a.client.CreateIntegration(&apigatewayv2.CreateIntegrationInput{
		ApiId:             a.id,
		IntegrationType:   new("HTTP_PROXY"),
		IntegrationMethod: new("ANY"),
		IntegrationUri:    &uri,
		ConnectionType:    new("VPC_LINK"),
		ConnectionId:      link,
		TimeoutInMillis:   &timeoutMillis,
	})).Must(a.T)
	elblab.Try(a.client.CreateRoute(&apigatewayv2.CreateRouteInput{
		ApiId: a.id, RouteKey: new("POST " + path), Target: new("integrations/" + *integration.IntegrationId),
	})).Must(a.T)
}

func (a *privateAPI) url(path string) string {
	return a.Node.Endpoint() + "/_/execute-api/" + *a.id + "/prod" + path
}

func (a *privateAPI) await(path string, status int, text string) {
	t := a.balancers.T.(*testing.T)
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		got := send(t, a.gatewayClient(), newRequest(t, "POST", a.url(path), "body"))
		return got.status == status && strings.Contains(got.body, text), fmt.Sprint(path, got.status, got.body)
	})
}

func (a *privateAPI) removeLinks(links ...*string) {
	t := a.T
	interfaces := func() []*ec2.NetworkInterface {
		in := &ec2.DescribeNetworkInterfacesInput{Filters: elblab.Filter("interface-type", "api_gateway_managed")}
		return elblab.Try(a.balancers.EC2.DescribeNetworkInterfaces(in)).Must(t).NetworkInterfaces
	}
	require.Len(t, interfaces(), len(links))
	unchecked := apigatewayv2.New(a.Node.Session())
	_, err := unchecked.DeleteVpcLink(&apigatewayv2.DeleteVpcLinkInput{VpcLinkId: links[0]})
	require.ErrorContains(t, err, "uses it")
	elblab.Try(a.client.DeleteApi(&apigatewayv2.DeleteApiInput{ApiId: a.id})).Must(t)
	for _, id := range links {
		elblab.Try(a.client.DeleteVpcLink(&apigatewayv2.DeleteVpcLinkInput{VpcLinkId: id})).Must(t)
	}
	assert.Empty(t, elblab.Try(a.client.GetVpcLinks(nil)).Must(t).Items)
	assert.Empty(t, interfaces())
}
