"""Policies from "Identity-based policy examples for Amazon RDS" in the RDS User Guide, and common guard rails."""

from _requests import CLUSTER, INSTANCE, MEMBER, arn, create_instance, default_version, tags
from scenario import allowed, denied, setup, stub, under

CREATE = "rds:CreateDBInstance"
NEW = {"DBInstanceIdentifier": "test-1", **INSTANCE}
LIVE = {"DBInstanceIdentifier": "LIVE"}
TRIAL = {"DBInstanceIdentifier": "trial"}


def allow(action, resource="*", **condition):
    return {"Effect": "Allow", "Action": action, "Resource": resource} | ({"Condition": condition} if condition else {})


def all_but(action, resource="*", **condition):
    """Returns the client of a user who has every permission, and one Deny."""
    return under("rds", allow("*"), allow(action, resource, **condition) | {"Effect": "Deny"})


create_instance("live", DBInstanceClass="db.t3.small", Tags=tags(stage="prod"))
create_instance("trial", Tags=tags(stage="test"))
family = default_version("postgres")["DBParameterGroupFamily"]
setup("rds").create_db_parameter_group(
    DBParameterGroupName="tuned", DBParameterGroupFamily=family, Description="d", Tags=tags(usage="prod")
)

# Allow a user to create DB instances in an AWS account
resources = [arn(name) for name in ("db:test*", "og:default*", "pg:default*", "subgrp:default")]
small = {"rds:DatabaseEngine": "postgres", "rds:DatabaseClass": "db.t3.micro"}
rds = under("rds", allow(CREATE, resources, StringEquals=small))
allowed(rds.create_db_instance, **NEW)
for change in (TRIAL, {"Engine": "mariadb"}, {"DBInstanceClass": "db.m5.large"}, {"DBSubnetGroupName": "own"}):
    denied(rds.create_db_instance, **NEW | change)

# Allow a user to create a DB instance that uses the specified DB parameter group and subnet group.
# The guide leaves out the instance's own ARN, which the reference requires.
rds = under("rds", allow(CREATE, [arn("db:*"), arn("pg:tuned"), arn("subgrp:own")]))
allowed(rds.create_db_instance, **NEW, DBParameterGroupName="tuned", DBSubnetGroupName="own")
denied(rds.create_db_instance, **NEW, DBParameterGroupName="tuned", DBSubnetGroupName="other")
denied(rds.create_db_instance, **NEW, DBParameterGroupName="other", DBSubnetGroupName="own")

# As in AWSElasticBeanstalkRoleRDS and DBModVirtualSource, groups that a request does not name need no permission.
rds = under("rds", allow("rds:*", [arn("db:*"), arn("cluster:*")]))
allowed(rds.create_db_instance, **NEW)
allowed(rds.create_db_cluster, DBClusterIdentifier="c", **CLUSTER)
allowed(rds.create_db_instance_read_replica, DBInstanceIdentifier="r", SourceDBInstanceIdentifier="live")
allowed(rds.restore_db_instance_to_point_in_time, TargetDBInstanceIdentifier="r", SourceDBInstanceIdentifier="live")

# Grant permission for actions on a resource with a specific tag with two different values
staged = allow("rds:CreateDBSnapshot", arn("db:*"), StringEquals={"rds:db-tag/stage": ["development", "test"]})
rds = under("rds", staged, allow("rds:CreateDBSnapshot", arn("snapshot:*")))
allowed(rds.create_db_snapshot, **TRIAL, DBSnapshotIdentifier="s")
denied(rds.create_db_snapshot, **LIVE, DBSnapshotIdentifier="s")

# Prevent a user from deleting a DB instance
rds = all_but("rds:DeleteDBInstance", arn("db:live"))
allowed(rds.delete_db_instance, **TRIAL)
denied(rds.delete_db_instance, **LIVE)

# Grant permission to create a DB instance that uses a specific DB engine and isn't MultiAZ
rds = under("rds", allow(CREATE, StringEquals={"rds:DatabaseEngine": "postgres"}, Bool={"rds:MultiAz": False}))
allowed(rds.create_db_instance, **NEW)
denied(rds.create_db_instance, **NEW, MultiAZ=True)

# Explicitly deny permission to create DB instances that use Provisioned IOPS
rds = all_but(CREATE, NumericNotEquals={"rds:Piops": "0"})
allowed(rds.create_db_instance, **NEW)
denied(rds.create_db_instance, **NEW, Iops=1000)

# Limit the set of tag keys and values that can be used to tag a resource
tagging = ["rds:AddTagsToResource", "rds:RemoveTagsFromResource"]
rds = under("rds", allow(tagging, StringEquals={"rds:req-tag/stage": ["test", "qa"]}))
allowed(rds.add_tags_to_resource, ResourceName=arn("db:trial"), Tags=tags(stage="qa"))
denied(rds.add_tags_to_resource, ResourceName=arn("db:trial"), Tags=tags(stage="prod"))
allowed(rds.remove_tags_from_resource, ResourceName=arn("db:trial"), TagKeys=["stage"])
denied(rds.remove_tags_from_resource, ResourceName=arn("db:live"), TagKeys=["stage"])

# Explicitly deny permission to create a DB instance that uses specified DB parameter groups
rds = all_but(CREATE, StringEquals={"rds:pg-tag/usage": "prod"})
allowed(rds.create_db_instance, **NEW)
denied(rds.create_db_instance, **NEW, DBParameterGroupName="Tuned")

# Guard rail: only encrypted databases.
for operator in ("Bool", "BoolIfExists"):
    rds = all_but(["rds:Create*", "rds:Restore*"], **{operator: {"rds:StorageEncrypted": "false"}})
    allowed(rds.create_db_instance, **NEW, StorageEncrypted=True, DBParameterGroupName="tuned")
    denied(rds.create_db_instance, **NEW)
    allowed(rds.create_db_cluster, DBClusterIdentifier="c", **CLUSTER, StorageEncrypted=True)
    denied(rds.create_db_cluster, DBClusterIdentifier="c", **CLUSTER)
    denied(rds.create_db_instance_read_replica, DBInstanceIdentifier="r", SourceDBInstanceIdentifier="live")
    denied(rds.restore_db_instance_to_point_in_time, TargetDBInstanceIdentifier="r", SourceDBInstanceIdentifier="live")
    with stub("DescribeDBClusters", {"DBClusters": [{"StorageEncrypted": True}]}):
        allowed(rds.create_db_instance, DBInstanceIdentifier="m", DBClusterIdentifier="c", **MEMBER)

# Guard rails on existing instances, and on the tags of new ones.
for condition in ({"rds:db-tag/stage": "prod"}, {"rds:DatabaseClass": "db.t3.small", "rds:DatabaseEngine": "postgres"}):
    rds = all_but("rds:*", StringEquals=condition)
    for operation in (rds.delete_db_instance, rds.reboot_db_instance):
        allowed(operation, **TRIAL)
        denied(operation, **LIVE)
rds = all_but(CREATE, StringEquals={"rds:req-tag/stage": "prod"})
allowed(rds.create_db_instance, **NEW, Tags=tags(stage="test"))
denied(rds.create_db_instance, **NEW, Tags=tags(stage="prod"))

# Guard rail: no public instances, which are the default in the default VPC.
rds = all_but(CREATE, Bool={"rds:PubliclyAccessible": "true"})
allowed(rds.create_db_instance, **NEW, DBSubnetGroupName="own")
denied(rds.create_db_instance, **NEW)
