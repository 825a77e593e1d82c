"""A launch template and a subnet, and the requests that create groups from them."""

from scenario import IMAGE, setup

ec2 = setup("ec2")
ec2.create_launch_template(LaunchTemplateName="web", LaunchTemplateData={"ImageId": IMAGE, "InstanceType": "t3.micro"})
TEMPLATE = {"LaunchTemplateName": "web", "Version": "1"}
VPC = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
SUBNET = ec2.create_subnet(VpcId=VPC, CidrBlock="10.0.0.0/24")["Subnet"]["SubnetId"]


def tags(name, **values):
    return [{"ResourceId": name, "Key": key, "Value": value} for key, value in values.items()]


def mixed(*overrides):
    return {"LaunchTemplate": {"LaunchTemplateSpecification": TEMPLATE, "Overrides": list(overrides)}}


def group(name, **members):
    request = {"AutoScalingGroupName": name, "MinSize": 0, "MaxSize": 2, "VPCZoneIdentifier": SUBNET}
    if "MixedInstancesPolicy" not in members:
        request["LaunchTemplate"] = TEMPLATE
    return request | members
