from scenario import check, setup
from sweep import sweep

ecs = setup("ecs")
ecs.create_cluster(clusterName="main")
ecs.register_task_definition(family="web", containerDefinitions=[{"name": "web", "image": "web", "memory": 64}])
ecs.create_service(cluster="main", serviceName="web", taskDefinition="web", desiredCount=0)
target = {"ServiceNamespace": "ecs", "ResourceId": "service/main/web", "ScalableDimension": "ecs:service:DesiredCount"}
admin = setup("application-autoscaling")
arn = admin.register_scalable_target(**target, MinCapacity=0, MaxCapacity=1, Tags={"env": "prod"})["ScalableTargetARN"]

sweep(check("application-autoscaling"), target | {"ResourceARN": arn, "Tags": {"team": "blue"}, "TagKeys": ["team"]})
