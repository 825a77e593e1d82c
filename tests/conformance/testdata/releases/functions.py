"""Creates and changes functions, layers, event source mappings and HTTP APIs."""
import io
import zipfile

from clients import client, until
from messaging import queue_arn
from services import ACCOUNT, TAG_MAP, default_network, policy, role

FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:greet"
VARIABLES = {"GREETING": "sealed ü"}


def archive(name, text):
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as files:
        files.writestr(name, text)
    return {"ZipFile": data.getvalue()}


def create_function():
    c = client("lambda")
    execution_role = role("functions", "lambda")
    client("iam").put_role_policy(RoleName="functions", PolicyName="jobs", PolicyDocument=policy("sqs:*", Resource="*"))
    layer = c.publish_layer_version(LayerName="words", Content=archive("python/words.py", "HELLO = 'hello'"))
    c.create_function(
        FunctionName="greet", Runtime="python3.13", Handler="index.handler", Role=execution_role, Publish=True,
        Code=archive("index.py", "def handler(event, context): return event"), Layers=[layer["LayerVersionArn"]],
        Environment={"Variables": VARIABLES}, Tags=TAG_MAP)
    c.create_alias(FunctionName="greet", Name="live", FunctionVersion="1")
    c.put_function_concurrency(FunctionName="greet", ReservedConcurrentExecutions=5)
    c.put_function_event_invoke_config(FunctionName="greet", MaximumRetryAttempts=1)
    c.create_function_url_config(FunctionName="greet", AuthType="AWS_IAM")
    c.add_permission(FunctionName="greet", StatementId="api", Action="lambda:InvokeFunction",
                     Principal="apigateway.amazonaws.com")

    client("sqs").create_queue(QueueName="jobs")
    mapping = c.create_event_source_mapping(
        FunctionName="greet", EventSourceArn=queue_arn("jobs"), Enabled=False, Tags=TAG_MAP)["UUID"]
    until("the mapping is disabled", lambda: c.get_event_source_mapping(UUID=mapping)["State"] == "Disabled")


def create_api():
    c = client("apigatewayv2")
    api = c.create_api(Name="greetings", ProtocolType="HTTP", Target=FUNCTION, Tags=TAG_MAP)["ApiId"]
    certificates = client("acm").list_certificates(Includes={"keyTypes": ["EC_prime256v1"]})["CertificateSummaryList"]
    domain = {"DomainName": certificates[0]["DomainName"]}
    c.create_domain_name(
        DomainNameConfigurations=[{"CertificateArn": certificates[0]["CertificateArn"]}], Tags=TAG_MAP, **domain)
    c.create_api_mapping(ApiId=api, Stage="$default", **domain)
    link = c.create_vpc_link(Name="inside", SubnetIds=default_network()[1], Tags=TAG_MAP)["VpcLinkId"]
    until("the VPC link is available", lambda: c.get_vpc_link(VpcLinkId=link)["VpcLinkStatus"] == "AVAILABLE")


def create():
    create_function()
    create_api()


def change():
    c = client("lambda")
    if not c.list_functions()["Functions"]:  # the data of a release without Lambda
        return
    updated = c.update_function_configuration(FunctionName="greet", Timeout=5)
    assert updated["Environment"]["Variables"] == VARIABLES, updated
    assert c.publish_version(FunctionName="greet")["Version"] == "2"
    c.delete_event_source_mapping(UUID=c.list_event_source_mappings()["EventSourceMappings"][0]["UUID"])
    gateway = client("apigatewayv2")
    gateway.delete_domain_name(DomainName=gateway.get_domain_names()["Items"][0]["DomainName"])
    gateway.delete_vpc_link(VpcLinkId=gateway.get_vpc_links()["Items"][0]["VpcLinkId"])
    gateway.update_api(ApiId=gateway.get_apis()["Items"][0]["ApiId"], Description="changed")
