"""Policies from "Identity-based policy examples" in the ECS Developer Guide, and common guard rails."""

from _requests import CONTAINERS, arn
from scenario import allowed, denied, setup, under

MAIN = {"ecs:cluster": arn("cluster/main")}
JOB = {"cluster": "main", "taskDefinition": "job"}


def allow(action, resource="*", **condition):
    return {"Effect": "Allow", "Action": action, "Resource": resource} | ({"Condition": condition} if condition else {})


def all_but(action, resource="*", **condition):
    """Returns the client of a user who has every permission, and one Deny."""
    return under("ecs", allow("*"), allow(action, resource, **condition) | {"Effect": "Deny"})


setup("ecs").register_task_definition(family="job", cpu="256", **CONTAINERS)
setup("ecs").register_task_definition(family="large", cpu="4096", **CONTAINERS)

# Cluster examples
ecs = under("ecs", allow(["ecs:DescribeClusters", "ecs:DeleteCluster"], arn("cluster/main")))
allowed(ecs.delete_cluster, cluster="main")
denied(ecs.describe_clusters, clusters=["main", "other"])

# Container instance examples
ecs = under("ecs", allow("ecs:DescribeContainerInstances", arn("container-instance/main/1"), ArnEquals=MAIN))
allowed(ecs.describe_container_instances, cluster="main", containerInstances=["1"])
denied(ecs.describe_container_instances, cluster="main", containerInstances=["2"])

# Run task example
ecs = under("ecs", allow("ecs:RunTask", arn("task-definition/job:*"), ArnEquals=MAIN))
allowed(ecs.run_task, **JOB)
denied(ecs.run_task, taskDefinition="job")
denied(ecs.run_task, cluster="main", taskDefinition="large")

# Start task example
host = {"ecs:container-instances": [arn("container-instance/main/1")]}
ecs = under("ecs", allow("ecs:StartTask", arn("task-definition/job:*"), ArnEquals=MAIN | host))
allowed(ecs.start_task, **JOB, containerInstances=["1"])
denied(ecs.start_task, **JOB, containerInstances=["1", "2"])

# List and describe task examples
ecs = under("ecs", allow("ecs:ListTasks", ArnEquals=MAIN))
allowed(ecs.list_tasks, cluster="main")
denied(ecs.list_tasks)
ecs = under("ecs", allow("ecs:DescribeTasks", arn("task/main/1"), ArnEquals=MAIN))
allowed(ecs.describe_tasks, cluster="main", tasks=["1"])
denied(ecs.describe_tasks, cluster="main", tasks=["2"])

# Guard rail: no large tasks, however their size is stated.
ecs = all_but("ecs:*", NumericGreaterThan={"ecs:task-cpu": "1024"})
allowed(ecs.register_task_definition, family="new", cpu="1024", **CONTAINERS)
denied(ecs.register_task_definition, family="new", cpu="2 vCPU", **CONTAINERS)
denied(ecs.register_task_definition, family="new", containerDefinitions=[{"cpu": 1024}, {"cpu": 1024}])
allowed(ecs.run_task, **JOB, overrides={"containerOverrides": [{"name": "unknown"}, {}]})
denied(ecs.run_task, **JOB, overrides={"cpu": "2048"})
denied(ecs.create_service, serviceName="web", taskDefinition="large")
allowed(ecs.update_service, cluster="absent", service="web", taskDefinition="job")

# Guard rail: no definitions for the launch type EC2.
ecs = all_but("ecs:*", **{"ForAnyValue:StringEquals": {"ecs:compute-compatibility": "EC2"}})
allowed(ecs.register_task_definition, family="new", requiresCompatibilities=["FARGATE"], **CONTAINERS)
denied(ecs.register_task_definition, family="new", requiresCompatibilities=["FARGATE", "EC2"], **CONTAINERS)
