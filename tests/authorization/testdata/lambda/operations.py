"""Every operation of Lambda."""

from _resources import ARN, CODE, FUNCTION, QUEUE, network
from scenario import ACCOUNT, check, run

functions = check("lambda")
TAGS = {"env": "prod"}
for name in ("list_functions", "get_account_settings", "list_layers", "list_event_source_mappings"):
    getattr(functions, name)()

layer = run("lambda").publish_layer_version(LayerName="tools", Content=CODE)["LayerVersionArn"]
LAYER = {"LayerName": "tools", "VersionNumber": 1}
for call in (functions.get_layer_version, functions.delete_layer_version, functions.get_layer_version_policy):
    call(**LAYER)
functions.get_layer_version_by_arn(Arn=layer)
functions.list_layer_versions(LayerName="tools")
functions.add_layer_version_permission(StatementId="a", Action="lambda:GetLayerVersion", Principal=ACCOUNT, **LAYER)
functions.remove_layer_version_permission(StatementId="a", **LAYER)

APP = {"FunctionName": "app"}
_, vpc = network()
run("lambda").create_function(Tags=TAGS, Publish=True, **FUNCTION, **APP)
functions.create_function(Layers=[layer], VpcConfig=vpc, **FUNCTION, **APP)
functions.update_function_configuration(Layers=[layer], VpcConfig=vpc, Role=FUNCTION["Role"], **APP)
functions.update_function_code(FunctionName="app:$LATEST", **CODE)
run("lambda").create_function_url_config(AuthType="AWS_IAM", **APP)
functions.update_function_url_config(AuthType="NONE", **APP)
for name in """
    get_function get_function_configuration delete_function publish_version list_versions_by_function list_aliases
    get_policy get_function_concurrency delete_function_concurrency list_provisioned_concurrency_configs
    put_function_event_invoke_config get_function_event_invoke_config update_function_event_invoke_config
    delete_function_event_invoke_config list_function_event_invoke_configs
    get_function_url_config update_function_url_config delete_function_url_config list_function_url_configs
    get_function_code_signing_config get_function_recursion_config get_runtime_management_config
""".split():
    getattr(functions, name)(**APP)
functions.put_function_concurrency(ReservedConcurrentExecutions=1, **APP)
functions.put_function_recursion_config(RecursiveLoop="Allow", **APP)
functions.put_runtime_management_config(UpdateRuntimeOn="Auto", **APP)

run("lambda").create_alias(Name="live", FunctionVersion="1", **APP)
for call in (functions.get_alias, functions.update_alias, functions.delete_alias):
    call(Name="live", **APP)
functions.put_provisioned_concurrency_config(Qualifier="live", ProvisionedConcurrentExecutions=1, **APP)
functions.get_provisioned_concurrency_config(Qualifier="live", **APP)
functions.delete_provisioned_concurrency_config(Qualifier="1", **APP)
functions.invoke(InvocationType="DryRun", **APP)
functions.invoke_with_response_stream(InvocationType="DryRun", Qualifier="live", **APP)

for name, statement in {
    "url": {"Action": "lambda:InvokeFunctionUrl", "Principal": "*", "FunctionUrlAuthType": "NONE"},
    "via": {"Action": "lambda:InvokeFunction", "Principal": "*", "InvokedViaFunctionUrl": True},
    "account": {"Action": "lambda:InvokeFunction", "Principal": ACCOUNT},
    "service": {"Action": "lambda:InvokeFunction", "Principal": "sns.amazonaws.com"},
}.items():
    run("lambda").add_permission(StatementId=name, **statement, **APP)
    functions.remove_permission(StatementId=name, **APP)

mapping = run("lambda").create_event_source_mapping(EventSourceArn=QUEUE, Enabled=False, Tags=TAGS, **APP)["UUID"]
functions.get_event_source_mapping(UUID=mapping)
functions.update_event_source_mapping(UUID=mapping, FunctionName="other")
functions.delete_event_source_mapping(UUID=mapping)
for arn in (ARN + "function:app", ARN + "event-source-mapping:" + mapping):
    functions.tag_resource(Resource=arn, Tags={"team": "web"})
    functions.untag_resource(Resource=arn, TagKeys=["team"])
    functions.list_tags(Resource=arn)
