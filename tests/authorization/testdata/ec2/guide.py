"""Policies from the EC2 User Guide's page "Example policies for working with the AWS CLI or an AWS SDK"."""

from _resources import LAUNCH, ONE, ZONE, allow, arns, blank, disk, ec2, group, snapshot, subnet, tags, template
from scenario import IMAGE, REGION, allowed, denied, under


def launch_except(*types):
    """Allows the usual resources of a launch, apart from some types."""
    usual = {"image", "instance", "key-pair", "network-interface", "security-group", "subnet", "volume"}
    return allow("RunInstances", arns(*sorted(usual - set(types))))


# Attach and detach volumes
instance = ec2.run_instances(**LAUNCH, **tags("instance", team="web"))["Instances"][0]["InstanceId"]
own = ec2.create_volume(AvailabilityZone=ZONE, Size=1, Encrypted=True, **tags("volume", holder="kim"))["VolumeId"]
user = under(
    "ec2",
    allow("AttachVolume DetachVolume", arns("instance"), StringEquals={"ec2:ResourceTag/team": "web"}),
    allow("AttachVolume DetachVolume", arns("volume"), StringEquals={"ec2:ResourceTag/holder": "${aws:username}"}),
    name="kim",
)
allowed(user.attach_volume, InstanceId=instance, VolumeId=own, Device="/dev/sdf")
denied(user.attach_volume, InstanceId=instance, VolumeId=blank, Device="/dev/sdf")

# Create a volume
small_and_encrypted = {"NumericLessThan": {"ec2:VolumeSize": "20"}, "Bool": {"ec2:Encrypted": "true"}}
user = under("ec2", allow("CreateVolume", arns("volume"), **small_and_encrypted))
allowed(user.create_volume, AvailabilityZone=ZONE, Size=19, Encrypted=True)
denied(user.create_volume, AvailabilityZone=ZONE, Size=20, Encrypted=True)
denied(user.create_volume, AvailabilityZone=ZONE, Size=19)

# Create a snapshot
sources = allow("CreateSnapshot", arns("volume"), **small_and_encrypted)
user = under("ec2", sources, allow("CreateSnapshot", arns("snapshot")))
allowed(user.create_snapshot, VolumeId=own)
denied(user.create_snapshot, VolumeId=blank)

# Launch instances: AMIs
copy = ec2.copy_image(SourceImageId=IMAGE, SourceRegion=REGION, Name="copy")["ImageId"]
user = under("ec2", launch_except("image"), allow("RunInstances", arns("image"), StringEquals={"ec2:Owner": "amazon"}))
allowed(user.run_instances, **LAUNCH)
denied(user.run_instances, ImageId=copy, **ONE)

# Launch instances: Instance types
cheap = allow("RunInstances", arns("instance"), StringEquals={"ec2:InstanceType": ["t3.micro", "t3.small"]})
user = under("ec2", launch_except("instance"), cheap)
allowed(user.run_instances, InstanceType="t3.small", **LAUNCH)
denied(user.run_instances, InstanceType="m5.large", **LAUNCH)

# Launch instances: EBS volumes
user = under("ec2", launch_except("volume"), allow("RunInstances", arns("volume"), Bool={"ec2:Encrypted": "true"}))
root = disk("a", Encrypted=True)
allowed(user.run_instances, BlockDeviceMappings=[root, disk("f", VolumeSize=1, Encrypted=True)], **LAUNCH)
denied(user.run_instances, BlockDeviceMappings=[root, disk("f", VolumeSize=1)], **LAUNCH)
denied(user.run_instances, **LAUNCH)

# Launch instances: Tags
only_stage = {"StringEquals": {"aws:RequestTag/stage": "live"}, "ForAllValues:StringEquals": {"aws:TagKeys": "stage"}}
tagging = allow("CreateTags", arns("*"), StringEquals={"ec2:CreateAction": "RunInstances"})
tagged = allow("RunInstances", arns("instance", "volume"), **only_stage)
user = under("ec2", launch_except("instance", "volume"), tagged, tagging)
allowed(user.run_instances, **LAUNCH, **tags("instance", "volume", stage="live"))
denied(user.run_instances, **LAUNCH, **tags("instance", stage="live"))
denied(user.run_instances, **LAUNCH, **tags("instance", "volume", stage="live", team="web"))
denied(user.create_tags, Resources=[instance], Tags=[{"Key": "stage", "Value": "live"}])

# Launch instances: Launch templates
web = template("web", NetworkInterfaces=[{"DeviceIndex": 0, "SubnetId": subnet, "Groups": [group]}])
any_template = {"ec2:LaunchTemplate": arns("launch-template")}
user = under("ec2", allow("RunInstances", ArnLike=any_template, Bool={"ec2:IsLaunchTemplateResource": "true"}))
allowed(user.run_instances, **web)
denied(user.run_instances, ImageId=copy, **web)
denied(user.run_instances, BlockDeviceMappings=[disk("f", SnapshotId=snapshot)], **web)
denied(user.run_instances, **LAUNCH)

# Work with Spot Instances: a request is authorized only if the launch tags it
spot = {"InstanceMarketOptions": {"MarketType": "spot"}, **LAUNCH}
user = under("ec2", launch_except(), tagging)
allowed(user.run_instances, **spot)
denied(user.run_instances, **spot, **tags("spot-instances-request"))
