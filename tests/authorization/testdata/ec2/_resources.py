"""The resources and helpers that EC2's scenarios share."""

from scenario import IMAGE, REGION, setup, under, wait

ec2 = setup("ec2")
ZONE = REGION + "a"
EVERYTHING = {"Effect": "Allow", "Action": "*", "Resource": "*"}
ONE = {"MinCount": 1, "MaxCount": 1}
LAUNCH = {"ImageId": IMAGE, **ONE}


def tags(*types, **pairs):
    """Returns the member that tags new resources. By default, each type has a value of its own."""
    specifications = [
        {"ResourceType": kind, "Tags": [{"Key": key, "Value": value} for key, value in (pairs or {"is": kind}).items()]}
        for kind in types
    ]
    return {"TagSpecifications": specifications}


def disk(letter, **ebs):
    return {"DeviceName": "/dev/xvd" + letter, "Ebs": ebs}


network = ec2.create_vpc(CidrBlock="10.0.0.0/16", AmazonProvidedIpv6CidrBlock=True, **tags("vpc"))["Vpc"]
vpc = network["VpcId"]
created = ec2.create_subnet(VpcId=vpc, CidrBlock="10.0.0.0/24", AvailabilityZone=ZONE, **tags("subnet"))
subnet = created["Subnet"]["SubnetId"]
group = ec2.create_security_group(VpcId=vpc, GroupName="web", Description="web", **tags("security-group"))["GroupId"]
blank = ec2.create_volume(AvailabilityZone=ZONE, Size=30)["VolumeId"]
snapshot = ec2.create_snapshot(VolumeId=blank, **tags("snapshot"))["SnapshotId"]
wait(lambda: ec2.describe_snapshots(SnapshotIds=[snapshot])["Snapshots"][0]["State"] == "completed")


def arns(*resources):
    """Returns ARN patterns. A resource without an ID stands for all of its type."""
    return [f"arn:aws:ec2:{REGION}:*:{name if '/' in name else name + '/*'}" for name in resources]


def allow(actions, resources="*", **condition):
    statement = {"Effect": "Allow", "Action": ["ec2:" + name for name in actions.split()], "Resource": resources}
    return statement | ({"Condition": condition} if condition else {})


def denying(actions, resources="*", **condition):
    """Returns the client of a user who may do everything else."""
    return under("ec2", EVERYTHING, allow(actions, resources, **condition) | {"Effect": "Deny"})


def template(name, **data):
    """Creates a launch template, and returns the members that launch from it."""
    ec2.create_launch_template(LaunchTemplateName=name, LaunchTemplateData={"ImageId": IMAGE, **data})
    return {"LaunchTemplate": {"LaunchTemplateName": name}, **ONE}
