"""Every operation. A stub supplies the tags, so that no task has to run."""

from _requests import CONTAINERS, arn
from scenario import check, role, setup, stub

ecs = check("ecs")
NEW = {"tags": [{"key": "team", "value": "web"}]}
CLUSTER = {"cluster": "main"}
SERVICE = {**CLUSTER, "service": "web"}
PROVIDERS = {
    "capacityProviders": ["FARGATE", "FARGATE_SPOT"],
    "defaultCapacityProviderStrategy": [{"capacityProvider": "FARGATE_SPOT"}],
}
STRATEGY = {"capacityProviderStrategy": [{"capacityProvider": "FARGATE"}]}
NETWORK = {"networkConfiguration": {"awsvpcConfiguration": {"subnets": ["subnet-1"], "assignPublicIp": "ENABLED"}}}
DEFINITION = {"family": "web", "cpu": "0.5 vCPU", "memory": "1 GB", **CONTAINERS}
DEFINITION |= {member + "RoleArn": role(member, "ecs-tasks.amazonaws.com") for member in ("task", "execution")}
TAGGED = ["cluster/main", "service/main/web", "task/main/1", "task-definition/web:1", "task-set/main/web/ecs-svc/1"]
TAGGED += ["capacity-provider/own"]

setup("ecs").create_cluster(clusterName="main", **PROVIDERS)
setup("ecs").register_task_definition(**DEFINITION)
setup("ecs").create_service(**CLUSTER, serviceName="web", taskDefinition="web", desiredCount=0, launchType="EC2")


def call(operations, **arguments):
    for operation in operations.split():
        getattr(ecs, operation)(**arguments)


def clusters():
    ecs.create_cluster(clusterName="main", **PROVIDERS, **NEW)
    ecs.describe_clusters(clusters=[arn("cluster/main")])
    call("create_cluster describe_clusters list_clusters describe_capacity_providers")
    call("update_cluster delete_cluster list_container_instances list_tasks list_services", **CLUSTER)
    ecs.update_cluster_settings(**CLUSTER, settings=[])
    ecs.put_cluster_capacity_providers(**CLUSTER, **PROVIDERS)
    ecs.describe_container_instances(**CLUSTER, containerInstances=["1"])
    ecs.update_container_instances_state(**CLUSTER, containerInstances=["1"], status="DRAINING")
    call("put_attributes delete_attributes", **CLUSTER, attributes=[{"name": "rack", "targetId": "1"}])
    ecs.list_attributes(**CLUSTER, targetType="container-instance")
    ecs.create_capacity_provider(name="own", autoScalingGroupProvider={"autoScalingGroupArn": "group"}, **NEW)
    ecs.update_capacity_provider(name="own", autoScalingGroupProvider={})
    ecs.describe_capacity_providers(capacityProviders=["own"])
    ecs.delete_capacity_provider(capacityProvider="own")


def tasks():
    ecs.register_task_definition(**DEFINITION, **NEW, requiresCompatibilities=["EC2", "FARGATE"])
    ecs.register_task_definition(family="bare", **CONTAINERS)
    call("describe_task_definition deregister_task_definition", taskDefinition="web:1")
    ecs.delete_task_definitions(taskDefinitions=["web:1"])
    call("list_task_definitions list_task_definition_families")
    launch = {**CLUSTER, "taskDefinition": "web"}
    ecs.run_task(**launch)
    launch |= {**NETWORK, **NEW, "enableExecuteCommand": True, "overrides": {"cpu": "2 vCPU", "taskRoleArn": "other"}}
    ecs.run_task(**launch, **STRATEGY)
    ecs.start_task(**launch, containerInstances=["1", "2"])
    ecs.stop_task(**CLUSTER, task=arn("task/1"))
    call("describe_tasks get_task_protection", **CLUSTER, tasks=["1"])
    ecs.update_task_protection(**CLUSTER, tasks=["1"], protectionEnabled=True)
    with stub("DescribeTasks", {"Tasks": [{"Containers": [{"Name": "main"}]}]}):
        ecs.execute_command(**CLUSTER, task="1", command="sh", interactive=True)


def services():
    settings = {"taskDefinition": "web", **NETWORK, **STRATEGY}
    ecs.create_task_set(**SERVICE, **settings, **NEW)
    settings |= {"enableExecuteCommand": True, "enableECSManagedTags": True, "propagateTags": "SERVICE"}
    settings["loadBalancers"] = [{"advancedConfiguration": {"roleArn": role("balancer", "ecs.amazonaws.com")}}]
    ecs.create_service(**CLUSTER, serviceName="new", taskDefinition="web")
    ecs.create_service(**CLUSTER, serviceName="web", **settings, **NEW)
    ecs.update_service(**SERVICE, **settings)
    call("update_service delete_service describe_task_sets", **SERVICE)
    ecs.describe_services(**CLUSTER, services=["web"])
    ecs.list_service_deployments(service=arn("service/main/web"))
    ecs.describe_service_deployments(serviceDeploymentArns=[arn("service-deployment/main/web/1")])
    ecs.stop_service_deployment(serviceDeploymentArn=arn("service-deployment/main/web/1"))
    ecs.describe_service_revisions(serviceRevisionArns=[arn("service-revision/main/web/1")])
    ecs.update_task_set(**SERVICE, taskSet="ecs-svc/1", scale={})
    ecs.delete_task_set(**SERVICE, taskSet="ecs-svc/1")
    ecs.describe_task_sets(**SERVICE, taskSets=["ecs-svc/1"])
    ecs.update_service_primary_task_set(**SERVICE, primaryTaskSet="ecs-svc/1")


def account():
    for resource in TAGGED:
        ecs.tag_resource(resourceArn=arn(resource), **NEW)
        ecs.untag_resource(resourceArn=arn(resource), tagKeys=["env"])
        ecs.list_tags_for_resource(resourceArn=arn(resource))
    call("put_account_setting put_account_setting_default", name="containerInsights", value="enabled")
    call("list_account_settings delete_account_setting", name="containerInsights")


tagged = [{"ResourceARN": arn(resource), "Tags": [{"Key": "env", "Value": "prod"}]} for resource in TAGGED]
with stub("GetResources", {"ResourceTagMappingList": tagged}):
    clusters()
    tasks()
    services()
    account()
