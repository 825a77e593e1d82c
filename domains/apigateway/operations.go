package apigateway

import (
	"context"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/apigatewayv2"
)

const (
	apiQuota    = "apigateway.apis"
	domainQuota = "apigateway.domains"
	linkQuota   = "apigateway.vpclinks"

	apiPath         = "/apis/{ApiId}"
	routePath       = apiPath + "/routes/{RouteId}"
	integrationPath = apiPath + "/integrations/{IntegrationId}"
	authorizerPath  = apiPath + "/authorizers/{AuthorizerId}"
	stagePath       = apiPath + "/stages/{StageName}"
	deploymentPath  = apiPath + "/deployments/{DeploymentId}"
	domainPath      = "/domainnames/{DomainName}"
	mappingPath     = domainPath + "/apimappings/{ApiMappingId}"
	linkPath        = "/vpclinks/{VpcLinkId}"
)

//archtest:flat the table of operations
func (s *Service) operations() []aws.Operation {
	newAPI := aws.Use{Dimension: apiQuota, Amount: 1}
	newDomain := aws.Use{Dimension: domainQuota, Amount: 1}
	newLink := aws.Use{Dimension: linkQuota, Amount: 1}
	return []aws.Operation{
		operation(api.OpCreateApi, "POST /apis", s.CreateAPI).WithQuota(newAPI),
		operation(api.OpImportApi, "PUT /apis", s.ImportAPI).WithQuota(newAPI),
		operation(api.OpGetApis, "GET /apis", s.GetAPIs),
		operation(api.OpGetApi, "GET "+apiPath, s.GetAPI),
		operation(api.OpUpdateApi, "PATCH "+apiPath, s.UpdateAPI),
		operation(api.OpReimportApi, "PUT "+apiPath, s.ReimportAPI),
		operation(api.OpDeleteApi, "DELETE "+apiPath, s.DeleteAPI),
		operation(api.OpDeleteCorsConfiguration, "DELETE "+apiPath+"/cors", s.DeleteCORSConfiguration),

		operation(api.OpCreateRoute, "POST "+apiPath+"/routes", s.CreateRoute),
		operation(api.OpGetRoutes, "GET "+apiPath+"/routes", s.GetRoutes),
		operation(api.OpGetRoute, "GET "+routePath, s.GetRoute),
		operation(api.OpUpdateRoute, "PATCH "+routePath, s.UpdateRoute),
		operation(api.OpDeleteRoute, "DELETE "+routePath, s.DeleteRoute),

		operation(api.OpCreateIntegration, "POST "+apiPath+"/integrations", s.CreateIntegration),
		operation(api.OpGetIntegrations, "GET "+apiPath+"/integrations", s.GetIntegrations),
		operation(api.OpGetIntegration, "GET "+integrationPath, s.GetIntegration),
		operation(api.OpUpdateIntegration, "PATCH "+integrationPath, s.UpdateIntegration),
		operation(api.OpDeleteIntegration, "DELETE "+integrationPath, s.DeleteIntegration),

		operation(api.OpCreateAuthorizer, "POST "+apiPath+"/authorizers", s.CreateAuthorizer),
		operation(api.OpGetAuthorizers, "GET "+apiPath+"/authorizers", s.GetAuthorizers),
		operation(api.OpGetAuthorizer, "GET "+authorizerPath, s.GetAuthorizer),
		operation(api.OpUpdateAuthorizer, "PATCH "+authorizerPath, s.UpdateAuthorizer),
		operation(api.OpDeleteAuthorizer, "DELETE "+authorizerPath, s.DeleteAuthorizer),

		operation(api.OpCreateStage, "POST "+apiPath+"/stages", s.CreateStage),
		operation(api.OpGetStages, "GET "+apiPath+"/stages", s.GetStages),
		operation(api.OpGetStage, "GET "+stagePath, s.GetStage),
		operation(api.OpUpdateStage, "PATCH "+stagePath, s.UpdateStage),
		operation(api.OpDeleteStage, "DELETE "+stagePath, s.DeleteStage),
		operation(api.OpDeleteAccessLogSettings, "DELETE "+stagePath+"/accesslogsettings", s.DeleteAccessLogSettings),
		operation(api.OpDeleteRouteSettings, "DELETE "+stagePath+"/routesettings/{RouteKey}", s.DeleteRouteSettings),
		operation(api.OpResetAuthorizersCache, "DELETE "+stagePath+"/cache/authorizers", s.ResetAuthorizersCache),

		operation(api.OpCreateDeployment, "POST "+apiPath+"/deployments", s.CreateDeployment),
		operation(api.OpGetDeployments, "GET "+apiPath+"/deployments", s.GetDeployments),
		operation(api.OpGetDeployment, "GET "+deploymentPath, s.GetDeployment),
		operation(api.OpUpdateDeployment, "PATCH "+deploymentPath, s.UpdateDeployment),
		operation(api.OpDeleteDeployment, "DELETE "+deploymentPath, s.DeleteDeployment),

		operation(api.OpCreateDomainName, "POST /domainnames", s.CreateDomainName).WithQuota(newDomain),
		operation(api.OpGetDomainNames, "GET /domainnames", s.GetDomainNames),
		operation(api.OpGetDomainName, "GET "+domainPath, s.GetDomainName),
		operation(api.OpUpdateDomainName, "PATCH "+domainPath, s.UpdateDomainName),
		operation(api.OpDeleteDomainName, "DELETE "+domainPath, s.DeleteDomainName),

		operation(api.OpCreateApiMapping, "POST "+domainPath+"/apimappings", s.CreateAPIMapping),
		operation(api.OpGetApiMappings, "GET "+domainPath+"/apimappings", s.GetAPIMappings),
		operation(api.OpGetApiMapping, "GET "+mappingPath, s.GetAPIMapping),
		operation(api.OpUpdateApiMapping, "PATCH "+mappingPath, s.UpdateAPIMapping),
		operation(api.OpDeleteApiMapping, "DELETE "+mappingPath, s.DeleteAPIMapping),

		operation(api.OpCreateVpcLink, "POST /vpclinks", s.CreateVPCLink).WithQuota(newLink),
		operation(api.OpGetVpcLinks, "GET /vpclinks", s.GetVPCLinks),
		operation(api.OpGetVpcLink, "GET "+linkPath, s.GetVPCLink),
		operation(api.OpUpdateVpcLink, "PATCH "+linkPath, s.UpdateVPCLink),
		operation(api.OpDeleteVpcLink, "DELETE "+linkPath, s.DeleteVPCLink),

		operation(api.OpGetTags, "GET /tags", s.GetTags),
		operation(api.OpTagResource, "POST /tags", s.TagResource),
		operation(api.OpUntagResource, "DELETE /tags", s.UntagResource),
	}
}

// operation returns an operation that is authorized as on AWS: the action is the HTTP method, and the resource is the
// path. request has both, with the input's members in braces.
func operation[In, Out any](
	name, request string, handler func(context.Context, *aws.Call, In) (Out, error),
) aws.Operation {
	method, template, _ := strings.Cut(request, " ")
	return authorizedByPath(aws.NewOperation(signingName, name, method != http.MethodGet, nil, handler), method, template)
}
