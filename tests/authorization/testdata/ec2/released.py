"""Policies keep working on the keys and ARNs that earlier releases had, and that AWS's reference does not list."""

from _resources import LAUNCH, ZONE, allow, arns, denying, ec2, group, snapshot, subnet, vpc
from scenario import REGION, allowed, denied, under

other = ec2.create_vpc(CidrBlock="10.1.0.0/16")["Vpc"]["VpcId"]
inside = {"ec2:Vpc": arns("vpc/" + vpc)}
limited = denying("*", ArnLike=inside)
denied(limited.create_route_table, VpcId=vpc)
allowed(limited.create_route_table, VpcId=other)
denied(limited.delete_tags, Resources=[group])
limited = under("ec2", allow("*", arns("vpc")), allow("*", ArnLike=inside))
allowed(limited.create_security_group, VpcId=vpc, GroupName="new", Description="new")
denied(limited.create_security_group, VpcId=other, GroupName="new", Description="new")

limited = denying("*", StringEquals={"ec2:AvailabilityZone": ZONE})
zone_id = ec2.describe_availability_zones(ZoneNames=[ZONE])["AvailabilityZones"][0]["ZoneId"]
denied(limited.create_subnet, VpcId=vpc, CidrBlock="10.0.1.0/24", AvailabilityZoneId=zone_id)
denied(limited.create_default_subnet, AvailabilityZone=ZONE)
allowed(limited.create_default_subnet, AvailabilityZone=REGION + "b")

limited = denying("*", arns("instance"), ArnLike={"ec2:Subnet": arns("subnet/" + subnet)})
denied(limited.run_instances, SubnetId=subnet, **LAUNCH)

limited = denying("*", StringEquals={"ec2:SnapshotID": snapshot})
denied(limited.create_volume, AvailabilityZone=ZONE, SnapshotId=snapshot)
allowed(limited.create_volume, AvailabilityZone=ZONE, Size=1)

denied(denying("Create*", arns("vpc")).create_default_vpc)
allowed(under("ec2", allow("CreateDefaultVpc")).create_default_vpc)
