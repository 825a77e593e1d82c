from _groups import TEMPLATE, group, mixed, tags
from scenario import ACCOUNT, REGION, check, role, setup, wait
from shorthand import sweep

admin = setup("autoscaling")
admin.create_auto_scaling_group(**group("web", MinSize=1, Tags=tags("web", env="prod")))
instance = wait(lambda: admin.describe_auto_scaling_instances()["AutoScalingInstances"])[0]["InstanceId"]
targets = f"arn:aws:elasticloadbalancing:{REGION}:{ACCOUNT}:targetgroup"
notifier = role("notifier", "autoscaling.amazonaws.com")
hook = {"LifecycleHookName": "drain", "LifecycleTransition": "autoscaling:EC2_INSTANCE_TERMINATING"}

scaling = check("autoscaling")
members = group(
    "web",
    MixedInstancesPolicy=mixed({"InstanceType": "t3.small"}, {"InstanceType": "t3.large", "ImageId": "ami-other"}),
    DesiredConfiguration={"LaunchTemplate": TEMPLATE},
    InstanceId=instance,
    Tags=tags("web", team="blue"),
    TargetGroupARNs=[f"{targets}/first/1"],
    TrafficSources=[{"Identifier": f"{targets}/second/2"}],
    ForceDelete=True,
    RoleARN=notifier,
    LifecycleHookSpecificationList=[hook | {"RoleARN": notifier}],
    ServiceLinkedRoleARN=f"arn:aws:iam::{ACCOUNT}:role/aws-service-role/autoscaling.amazonaws.com/Custom",
)
sweep(scaling, members, lambda name: name != "CreateAutoScalingGroup")
sweep(scaling, members | {"AutoScalingGroupName": "new"}, lambda name: name == "CreateAutoScalingGroup")
scaling.delete_auto_scaling_group(AutoScalingGroupName="web")
scaling.create_or_update_tags(Tags=tags("web", team="blue") + tags("other", owner="ann"))
