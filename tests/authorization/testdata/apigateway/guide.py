"""The policies of "Amazon API Gateway identity-based policy examples", and other guards on routes and stages."""

from _documents import ACCESS_LOG, AUTHORIZER, FUNCTION, URI, document
from scenario import REGION, allowed, denied, setup, under

ARN = f"arn:aws:apigateway:{REGION}::"
WRITE = ["apigateway:POST", "apigateway:PATCH", "apigateway:PUT"]
EVERYTHING = {"Effect": "Allow", "Action": "*", "Resource": "*"}
NEW = {"Name": "new", "ProtocolType": "HTTP"}
ROUTE_TYPE = "apigateway:Request/RouteAuthorizationType"

admin = setup("apigatewayv2")
api = {"ApiId": admin.create_api(**NEW)["ApiId"]}
hidden = {"ApiId": admin.create_api(DisableExecuteApiEndpoint=True, **NEW)["ApiId"]}
public = {"RouteId": admin.create_route(RouteKey="GET /public", **api)["RouteId"], **api}
signed = {"RouteId": admin.create_route(RouteKey="GET /signed", AuthorizationType="AWS_IAM", **api)["RouteId"], **api}


def writing(effect, paths, condition=None):
    statement = {"Effect": effect, "Action": WRITE, "Resource": [ARN + path for path in paths]}
    return {**statement, "Condition": condition} if condition else statement


# Simple read permissions
c = under("apigatewayv2", {"Effect": "Allow", "Action": "apigateway:GET", "Resource": f"{ARN}/apis/{api['ApiId']}/*"})
allowed(c.get_routes, **api)
denied(c.get_routes, **hidden)
denied(c.delete_route, **public)

# Create only some types of authorizers
only_jwt = {"ForAllValues:StringEqualsIfExists": {"apigateway:Request/AuthorizerType": ["JWT"]}}
c = under("apigatewayv2", writing("Allow", ["/apis", "/apis/??????????", "/apis/*/authorizers"], only_jwt))
allowed(c.create_authorizer, Name="a", AuthorizerType="JWT", IdentitySource=[], **api)
allowed(c.import_api, Body=document("AWS_IAM"))
denied(c.create_authorizer, **AUTHORIZER, **api)
denied(c.import_api, Body=document("CUSTOM"))
denied(c.reimport_api, Body=document("CUSTOM"), **api)

# Require that the default execute-api endpoint is disabled
disabled = {"BoolIfExists": {"apigateway:Request/DisableExecuteApiEndpoint": True}}
c = under("apigatewayv2", writing("Allow", ["/apis", "/apis/*"], disabled), writing("Deny", ["/apis/*/*"]))
DISABLING = {"x-amazon-apigateway-endpoint-configuration": {"disableExecuteApiEndpoint": True}}
allowed(c.create_api, DisableExecuteApiEndpoint=True, **NEW)
allowed(c.import_api, Body=document(**DISABLING))
allowed(c.update_api, Description="a", **api)
allowed(c.reimport_api, Body=document(), **hidden)
denied(c.create_api, **NEW)
denied(c.import_api, Body=document())
denied(c.reimport_api, Body=document(), **api)
denied(c.update_api, DisableExecuteApiEndpoint=False, **hidden)

# Require that API routes have authorization, and the same rule as an Allow
for statements in (
    [EVERYTHING, writing("Deny", ["/apis", "/apis/*"], {"ForAnyValue:StringEqualsIgnoreCase": {ROUTE_TYPE: "NONE"}})],
    [writing("Allow", ["/apis", "/apis/*"], {"ForAllValues:StringEquals": {ROUTE_TYPE: ["AWS_IAM", "JWT"]}})],
):
    c = under("apigatewayv2", *statements)
    allowed(c.create_api, **NEW)
    allowed(c.create_route, RouteKey="GET /", AuthorizationType="AWS_IAM", **api)
    allowed(c.update_route, RouteKey="GET /", **signed)
    allowed(c.update_route, AuthorizationType="AWS_IAM", **public)
    allowed(c.reimport_api, Body=document("AWS_IAM"), **api)
    denied(c.create_route, RouteKey="GET /", **api)
    denied(c.create_route, RouteKey="GET /", AuthorizationType="NONE", **api)
    denied(c.update_route, AuthorizationType="NONE", **signed)
    denied(c.update_route, RouteKey="$default", **public)
    denied(c.import_api, Body=document("AWS_IAM", "NONE"))
    denied(c.reimport_api, Body=document("AWS_IAM", "NONE"), **api)
    denied(c.create_api, Target=FUNCTION, **NEW)
    denied(c.update_api, Target=FUNCTION, **api)
    denied(c.update_api, RouteKey="GET /", **api)

# Prevent a user from creating or updating a VPC link
c = under("apigatewayv2", EVERYTHING, writing("Deny", ["/vpclinks", "/vpclinks/*"]))
allowed(c.get_vpc_links)
denied(c.create_vpc_link, Name="a", SubnetIds=["subnet-1"])
denied(c.update_vpc_link, VpcLinkId="a")

# Other spellings of a function or a log group have the same key.
group = ACCESS_LOG["DestinationArn"]
c = under("apigatewayv2", EVERYTHING,
          writing("Deny", ["*"], {"ForAnyValue:StringEquals": {"apigateway:Request/AuthorizerUri": URI}}),
          writing("Deny", ["*"], {"StringEquals": {"apigateway:Request/AccessLoggingDestination": group}}))
allowed(c.create_authorizer, **{**AUTHORIZER, "AuthorizerUri": FUNCTION + "2"}, **api)
denied(c.create_authorizer, **{**AUTHORIZER, "AuthorizerUri": FUNCTION}, **api)
denied(c.create_stage, StageName="a", AccessLogSettings={**ACCESS_LOG, "DestinationArn": group + ":*"}, **api)
