"""The OpenAPI documents and settings that API Gateway's scenarios share."""

import json

from scenario import ACCOUNT, REGION

FUNCTION = f"arn:aws:lambda:{REGION}:{ACCOUNT}:function:app"
URI = f"arn:aws:apigateway:{REGION}:lambda:path/2015-03-31/functions/{FUNCTION}/invocations"
AUTHORIZER = {"Name": "gate", "AuthorizerType": "REQUEST", "AuthorizerUri": URI,
              "AuthorizerPayloadFormatVersion": "2.0", "IdentitySource": ["$request.header.Authorization"]}
ACCESS_LOG = {"DestinationArn": f"arn:aws:logs:{REGION}:{ACCOUNT}:log-group:access", "Format": "$context.requestId"}

_GATE = {"type": "request", "authorizerUri": URI, "authorizerPayloadFormatVersion": "2.0",
         "identitySource": "$request.header.Authorization"}
_ROUTES = {
    "NONE": {},
    "AWS_IAM": {"x-amazon-apigateway-auth": {"type": "aws_iam"}},
    "CUSTOM": {"security": [{"gate": []}]},
}


def document(*types, **members):
    """Returns a document with a route of each authorization type."""
    schemes = {"gate": {"x-amazon-apigateway-authorizer": _GATE}} if "CUSTOM" in types else {}
    return json.dumps({
        "openapi": "3.0.1",
        "info": {"title": "imported", "version": "1"},
        "paths": {f"/{name}": {"get": _ROUTES[name]} for name in types},
        "components": {"securitySchemes": schemes},
        **members,
    })
