"""Policies from "Amazon EC2 Auto Scaling identity-based policy examples" in the user guide, and further guard rails."""

from _groups import group, mixed, tags
from scenario import ACCOUNT, IMAGE, REGION, allowed, client, denied, setup, under, user

GROUPS = f"arn:aws:autoscaling:{REGION}:{ACCOUNT}:autoScalingGroup:*:autoScalingGroupName/"
EVERYTHING = {"Effect": "Allow", "Action": "*", "Resource": "*"}
CREATE, UPDATE, DELETE = (f"{verb}AutoScalingGroup" for verb in ("Create", "Update", "Delete"))


def allow(*actions, resource="*", **condition):
    names = [action if ":" in action else f"autoscaling:{action}" for action in actions]
    return {"Effect": "Allow", "Action": names, "Resource": resource} | ({"Condition": condition} if condition else {})


def deny(*actions, **condition):
    return allow(*actions, **condition) | {"Effect": "Deny"}


admin = setup("autoscaling")
large = mixed({"InstanceType": "t3.small"}, {"InstanceType": "t3.large"})
admin.create_auto_scaling_group(**group("lab-1", Tags=tags("lab-1", env="dev")))
admin.create_auto_scaling_group(**group("shop", Tags=tags("shop", env="prod"), MixedInstancesPolicy=large))
lab, shop = {"AutoScalingGroupName": "lab-1"}, {"AutoScalingGroupName": "shop"}
dev = tags("new", env="dev")
is_dev = {"autoscaling:ResourceTag/env": "dev"}

# Control the size of the Auto Scaling groups that can be created
sizes = allow(
    CREATE,
    UPDATE,
    StringEquals=is_dev,
    NumericGreaterThanEqualsIfExists={"autoscaling:MinSize": 1},
    NumericLessThanEqualsIfExists={"autoscaling:MaxSize": 5},
)
scaling = under("autoscaling", sizes)
allowed(scaling.create_auto_scaling_group, **group("new", MinSize=1, Tags=dev))
allowed(scaling.update_auto_scaling_group, **lab, MaxSize=5)
denied(scaling.create_auto_scaling_group, **group("new", MinSize=1))
denied(scaling.create_auto_scaling_group, **group("new", MinSize=0, Tags=dev))
denied(scaling.update_auto_scaling_group, **lab, MaxSize=6)
denied(scaling.update_auto_scaling_group, **shop, MaxSize=5)

# Control which tag keys and tag values can be used
scaling = under("autoscaling", allow(CREATE, "CreateOrUpdateTags", StringLike={"aws:RequestTag/env": "?*"}))
allowed(scaling.create_auto_scaling_group, **group("new", Tags=dev))
allowed(scaling.create_or_update_tags, Tags=tags("lab-1", env="test"))
denied(scaling.create_auto_scaling_group, **group("new", Tags=tags("new", env="")))
denied(scaling.create_or_update_tags, Tags=tags("lab-1", env="test") + tags("shop", owner="ann"))

# Control which Auto Scaling groups can be deleted
for statement in allow(DELETE, StringEquals={"aws:ResourceTag/env": "dev"}), allow(DELETE, resource=GROUPS + "lab-*"):
    scaling = under("autoscaling", statement, deny(DELETE, Bool={"autoscaling:ForceDelete": "true"}))
    allowed(scaling.delete_auto_scaling_group, **lab)
    denied(scaling.delete_auto_scaling_group, **lab, ForceDelete=True)
    denied(scaling.delete_auto_scaling_group, **shop)

# Control which scaling policies can be deleted
protected = deny("DeletePolicy", StringEquals={"autoscaling:ResourceTag/env": "prod"})
scaling = under("autoscaling", allow("DeletePolicy"), protected)
allowed(scaling.delete_policy, **lab, PolicyName="cpu")
denied(scaling.delete_policy, **shop, PolicyName="cpu")

# Control access to instance refresh actions
scaling = under("autoscaling", allow("*InstanceRefresh", StringEquals=is_dev))
for method in scaling.start_instance_refresh, scaling.cancel_instance_refresh, scaling.rollback_instance_refresh:
    allowed(method, **lab)
    denied(method, **shop)

# Control which service-linked role can be passed (using PassRole)
default = f"arn:aws:iam::{ACCOUNT}:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling"
passing = allow(
    "iam:PassRole",
    resource=default + "_lab",
    StringEquals={"iam:PassedToService": "autoscaling.amazonaws.com"},
    StringLike={"iam:AssociatedResourceARN": GROUPS + "lab-*"},
)
scaling = under("autoscaling", allow(CREATE, UPDATE), passing)
allowed(scaling.create_auto_scaling_group, **group("lab-2", ServiceLinkedRoleARN=default + "_lab"))
allowed(scaling.update_auto_scaling_group, **shop, ServiceLinkedRoleARN=default)
denied(scaling.update_auto_scaling_group, **shop, ServiceLinkedRoleARN=default + "_lab")
denied(scaling.create_auto_scaling_group, **group("lab-2", ServiceLinkedRoleARN=default + "_shop"))

# Not from the guide: types and images count whether they are given or inherited.
is_large = {"ForAnyValue:StringEquals": {"autoscaling:InstanceTypes": "t3.large"}}
scaling = under("autoscaling", EVERYTHING, deny("*", **is_large))
allowed(scaling.update_auto_scaling_group, **shop, MixedInstancesPolicy=mixed({"InstanceType": "t3.small"}))
denied(scaling.create_auto_scaling_group, **group("new", MixedInstancesPolicy=large))
denied(scaling.update_auto_scaling_group, **shop, MixedInstancesPolicy={"InstancesDistribution": {"SpotMaxPrice": "1"}})
denied(scaling.start_instance_refresh, **lab, DesiredConfiguration={"MixedInstancesPolicy": large})

scaling = under("autoscaling", EVERYTHING, deny(CREATE, StringNotEquals={"autoscaling:ImageId": IMAGE}))
allowed(scaling.create_auto_scaling_group, **group("new"))
images = mixed({"ImageId": IMAGE}, {"ImageId": "ami-other"})
denied(scaling.create_auto_scaling_group, **group("new", MixedInstancesPolicy=images))

# The tags of a new group need no Allow, but obey a Deny. The handler checks them, so these calls run.
no_prod = deny("CreateOrUpdateTags", StringEquals={"aws:RequestTag/env": "prod"})
scaling = client("autoscaling", **user(allow(CREATE, "ec2:RunInstances"), no_prod))
denied(scaling.create_auto_scaling_group, **group("new", Tags=tags("new", env="prod")))
scaling.create_auto_scaling_group(**group("new", Tags=dev))
