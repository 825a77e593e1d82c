"""A Deny applies to every form of a request, and each resource of a call is decided with its own keys."""

from _resources import EVERYTHING, LAUNCH, ZONE, allow, arns, denying, disk, ec2, snapshot, subnet, tags, template, vpc
from scenario import ACCOUNT, IMAGE, REGION, allowed, client, denied, other_account, setup, under, user

FRIEND = "111122223333"
share = denying("ModifySnapshotAttribute", StringEquals={"ec2:Add/group": "all"}).modify_snapshot_attribute
denied(share, SnapshotId=snapshot, CreateVolumePermission={"Add": [{"UserId": FRIEND}, {"Group": "all"}]})
denied(share, SnapshotId=snapshot, OperationType="add", GroupNames=["all"])
allowed(share, SnapshotId=snapshot, OperationType="remove", GroupNames=["all"])
share = under("ec2", allow("*", StringEquals={"ec2:Add/userId": FRIEND})).modify_snapshot_attribute
allowed(share, SnapshotId=snapshot, OperationType="add", UserIds=[FRIEND])
denied(share, SnapshotId=snapshot, OperationType="add", UserIds=[FRIEND, "444455556666"])
denied(share, SnapshotId=snapshot, CreateVolumePermission={"Add": [{"UserId": FRIEND, "Group": "all"}]})

modify = under("ec2", allow("*", StringEquals={"ec2:Attribute": "Description"})).modify_image_attribute
allowed(modify, ImageId=IMAGE, Attribute="description", Value="new")
denied(modify, ImageId=IMAGE, Description={"Value": "new"}, OperationType="add", UserGroups=["all"])
modify = under("ec2", allow("*", StringEquals={"ec2:Attribute/Description": "new"})).modify_image_attribute
allowed(modify, ImageId=IMAGE, Description={"Value": "new"})
denied(modify, ImageId=IMAGE, Description={"Value": "new"}, LaunchPermission={"Add": [{"Group": "all"}]})
modify = denying("*", StringNotEquals={"ec2:Attribute/HttpTokens": "required"}).modify_instance_metadata_options
for expect, tokens in ((allowed, "required"), (denied, "optional")):
    expect(modify, InstanceId="i-" + "0" * 17, HttpTokens=tokens, HttpPutResponseHopLimit=2)

key = setup("kms").create_key()["KeyMetadata"]
setup("kms").create_alias(AliasName="alias/disks", TargetKeyId=key["KeyId"])
other_keys = denying("CreateVolume", StringEquals={"ec2:KmsKeyId": key["Arn"]})
this_key = denying("CreateVolume", StringNotEquals={"ec2:KmsKeyId": key["Arn"]})
encrypted = {"AvailabilityZone": ZONE, "Size": 1, "Encrypted": True}
for name in (key["Arn"], key["KeyId"], "alias/disks"):
    denied(other_keys.create_volume, KmsKeyId=name, **encrypted)
    allowed(this_key.create_volume, KmsKeyId=name, **encrypted)
allowed(other_keys.create_volume, **encrypted)
denied(this_key.create_volume, **encrypted)
for quantifier in ("ForAllValues:", "ForAnyValue:"):  # the names of a key count as one value
    for expect, operator in ((denied, "StringEquals"), (allowed, "StringNotEquals")):
        limited = denying("CreateVolume", **{quantifier + operator: {"ec2:KmsKeyId": key["Arn"]}})
        expect(limited.create_volume, KmsKeyId="alias/disks", **encrypted)
ec2.modify_ebs_default_kms_key_id(KmsKeyId=key["Arn"])
denied(other_keys.create_volume, **encrypted)

limited = denying("*", ArnLike={"ec2:ParentSnapshot": arns("snapshot/" + snapshot)})
denied(limited.create_volume, AvailabilityZone=ZONE, SnapshotId=snapshot)
denied(limited.run_instances, BlockDeviceMappings=[disk("f", SnapshotId=snapshot)], **LAUNCH)
allowed(limited.create_volume, AvailabilityZone=ZONE, Size=1)

limited = denying("CreateVpcEndpoint", StringLike={"ec2:VpceServiceName": "*.s3"})
denied(limited.create_vpc_endpoint, VpcId=vpc, ServiceName=f"com.amazonaws.{REGION}.s3")
allowed(limited.create_vpc_endpoint, VpcId=vpc, ServiceName=f"com.amazonaws.{REGION}.sqs")
endpoint = {"VpcId": vpc, "ServiceName": f"com.amazonaws.{REGION}.sqs", "VpcEndpointType": "Interface"}
for expect, network in ((allowed, vpc), (denied, "vpc-other")):
    inside = allow("CreateVpcEndpoint", ArnLike={"ec2:Vpc": arns("vpc/" + network)})
    limited = under("ec2", allow("CreateVpcEndpoint", arns("vpc", "vpc-endpoint")), inside)
    expect(limited.create_vpc_endpoint, SubnetIds=[subnet], **endpoint)

limited = denying("CreateKeyPair", StringEquals={"ec2:KeyPairType": "rsa"})
denied(limited.create_key_pair, KeyName="ops")
allowed(limited.create_key_pair, KeyName="ops", KeyType="ed25519")

other_subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.0.1.0/24", AvailabilityZone=ZONE)["Subnet"]["SubnetId"]
elsewhere = {"DeviceIndex": 0, "SubnetId": other_subnet}
fixed = template("fixed", NetworkInterfaces=[{"DeviceIndex": 0, "SubnetId": subnet}])
limited = denying("RunInstances", arns("subnet"), Bool={"ec2:IsLaunchTemplateResource": "false"})
allowed(limited.run_instances, ImageId=IMAGE, **fixed)
denied(limited.run_instances, NetworkInterfaces=[elsewhere], **fixed)
denied(limited.run_instances, **LAUNCH)

# The second interface of a launch does not pass on the first one's subnet.
one = [{"DeviceIndex": 0, "SubnetId": subnet}]
two = [*one, elsewhere | {"DeviceIndex": 1}]
limited = denying("*", arns("network-interface"), ArnNotLike={"ec2:Subnet": arns("subnet/" + subnet)})
for expect, interfaces in ((allowed, one), (denied, two)):
    expect(limited.run_instances, NetworkInterfaces=interfaces, **LAUNCH)
    expect(limited.request_spot_instances, LaunchSpecification={"ImageId": IMAGE, "NetworkInterfaces": interfaces})

# Only a volume that is both large and of the type gp3 is denied.
limited = denying("*", StringEquals={"ec2:VolumeType": "gp3"}, NumericGreaterThan={"ec2:VolumeSize": 50})
for expect, large_type in ((allowed, "gp2"), (denied, "gp3")):
    disks = [disk("f", VolumeSize=1, VolumeType="gp3"), disk("g", VolumeSize=99, VolumeType=large_type)]
    expect(limited.run_instances, BlockDeviceMappings=disks, **LAUNCH)

untagged = allow("RunInstances", arns("instance", "volume"), Null={"aws:RequestTag/env": "true"}) | {"Effect": "Deny"}
credentials = user(EVERYTHING, untagged)
limited = client("ec2", "try", **credentials)
partly = template("partly", **tags("volume", env="test"))
fully = template("fully", **tags("instance", "volume", env="test"))
denied(limited.run_instances, **LAUNCH, **tags("volume", env="test"))
denied(limited.run_instances, **LAUNCH, **tags("instance", env="test"))
denied(limited.run_instances, **partly)
allowed(limited.run_instances, **partly, **tags("instance", env="test"))
create_group = client("autoscaling", **credentials).create_auto_scaling_group
empty = {"AutoScalingGroupName": "web", "MinSize": 0, "MaxSize": 0, "VPCZoneIdentifier": subnet}
denied(create_group, LaunchTemplate=partly["LaunchTemplate"], **empty)
create_group(LaunchTemplate=fully["LaunchTemplate"], **empty)

# A group takes its image from the template, but not its subnet.
groups = {}
for kind in ("image", "subnet"):
    overridden = allow("RunInstances", arns(kind), Bool={"ec2:IsLaunchTemplateResource": "false"}) | {"Effect": "Deny"}
    groups[kind] = client("autoscaling", **user(EVERYTHING, overridden))
denied(groups["subnet"].update_auto_scaling_group, LaunchTemplate=partly["LaunchTemplate"], **empty)
groups["image"].update_auto_scaling_group(LaunchTemplate=partly["LaunchTemplate"], **empty)

# A peering connection is a record of the requester's account, and has its keys for the accepter too.
stranger, credentials = other_account()
theirs = client("ec2", **credentials)
peer = theirs.create_vpc(CidrBlock="10.1.0.0/16")["Vpc"]["VpcId"]
request = theirs.create_vpc_peering_connection(VpcId=peer, PeerVpcId=vpc, PeerOwnerId=ACCOUNT)["VpcPeeringConnection"]
limited = denying("*", ArnLike={"ec2:RequesterVpc": f"arn:aws:ec2:*:{stranger}:vpc/*"})
denied(limited.accept_vpc_peering_connection, VpcPeeringConnectionId=request["VpcPeeringConnectionId"])

# A call can name more resources than one lookup can filter by.
limited = denying("CreateTags", ArnLike={"ec2:Vpc": arns("vpc/" + vpc)})
unknown = [f"subnet-{number:017x}" for number in range(450)]
allowed(limited.create_tags, Resources=unknown, Tags=[{"Key": "env"}])
denied(limited.create_tags, Resources=[*unknown, subnet], Tags=[{"Key": "env"}])
