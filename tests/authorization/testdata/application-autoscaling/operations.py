from scenario import allowed, check, denied, setup, under
from shorthand import allow, deny, sweep

ecs = setup("ecs")
ecs.create_cluster(clusterName="main")
ecs.register_task_definition(family="web", containerDefinitions=[{"name": "web", "image": "web", "memory": 64}])
ecs.create_service(cluster="main", serviceName="web", taskDefinition="web", desiredCount=0)
target = {"ServiceNamespace": "ecs", "ResourceId": "service/main/web", "ScalableDimension": "ecs:service:DesiredCount"}
admin = setup("application-autoscaling")
arn = admin.register_scalable_target(**target, MinCapacity=0, MaxCapacity=1, Tags={"env": "prod"})["ScalableTargetARN"]

sweep(check("application-autoscaling"), target | {"ResourceARN": arn, "Tags": {"team": "blue"}, "TagKeys": ["team"]})

# Scaling needs ecs:UpdateService, with the keys that ECS gives it.
for key, value in ("ecs:cluster", "*:cluster/main"), ("ecs:task-definition", "*/web:1"):
    for operator, expect in ("StringLike", denied), ("StringNotLike", allowed):
        scaler = under("application-autoscaling", allow("*"), deny("ecs:*", "*", {operator: {key: value}}))
        expect(scaler.register_scalable_target, **target)
