"""The Tagging API is subject to the conditions that each service's own tagging operations are."""

from scenario import ACCOUNT, REGION, allowed, denied, setup, under
from shorthand import allow, deny

PROD = [{"Key": "env", "Value": "prod"}]


def arn(service, name):
    return f"arn:aws:{service}:{REGION}:{ACCOUNT}:{name}"


def guards(resource, key, value, methods=("tag", "untag")):
    """Checks that a Deny holds for the key's value, and for no other."""
    for operator, expect in ("StringEquals", denied), ("StringNotEquals", allowed):
        statement = deny(resource.split(":")[2] + ":*", "*", {operator: {key: value}})
        tagger = under("resourcegroupstaggingapi", allow("*"), statement)
        if "tag" in methods:
            expect(tagger.tag_resources, ResourceARNList=[resource], Tags={"env": "prod"})
        if "untag" in methods:
            expect(tagger.untag_resources, ResourceARNList=[resource], TagKeys=["env"])


family = setup("rds").describe_db_engine_versions()["DBEngineVersions"][0]["DBParameterGroupFamily"]
setup("rds").create_db_parameter_group(
    DBParameterGroupName="tuned", DBParameterGroupFamily=family, Description="d", Tags=PROD
)
guards(arn("rds", "pg:tuned"), "rds:pg-tag/env", "prod")
guards(arn("rds", "pg:tuned"), "rds:req-tag/env", "prod")

vpc = setup("ec2").create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
subnet = setup("ec2").create_subnet(VpcId=vpc, CidrBlock="10.0.0.0/24")["Subnet"]["SubnetArn"]
guards(subnet, "ec2:Region", REGION)
guards(subnet, "ec2:Vpc", arn("ec2", f"vpc/{vpc}"), ["tag"])

# The Tagging API names a key pair by its ID, and policies by its name.
tagger = under("resourcegroupstaggingapi", allow("*"), deny("ec2:*", arn("ec2", "key-pair/ops")))
for name, expect in ("ops", denied), ("dev", allowed):
    pair = arn("ec2", "key-pair/" + setup("ec2").create_key_pair(KeyName=name, KeyType="ed25519")["KeyPairId"])
    expect(tagger.untag_resources, ResourceARNList=[pair], TagKeys=["env"])
guards(pair, "ec2:KeyPairType", "ed25519", ["tag"])

# The handler reports missing resources one by one.
missing = ["rds db:none", "ec2 subnet/x", "ec2 key-pair/x", "eks access-entry/x", "acm certificate/x", "ecs service/x"]
keys = {"rds:DatabaseName": "x", "ec2:Vpc": "x", "eks:username": "x", "acm:CertificateKeyPairOrigin": "x"}
tagger = under("resourcegroupstaggingapi", allow("*"), deny("*", "*", {"StringEquals": keys}))
allowed(tagger.tag_resources, ResourceARNList=[arn(*one.split()) for one in missing], Tags={"a": "b"})

# An asterisk can be part of a name.
for name in "a*b", "*":
    setup("cloudwatch").put_composite_alarm(AlarmName=name, AlarmRule="FALSE", Tags=PROD)
    guards(arn("cloudwatch", f"alarm:{name}"), "aws:ResourceTag/env", "prod")
reader = under("cloudwatch", allow("*", "*", {"StringEquals": {"aws:ResourceTag/env": "prod"}}))
denied(reader.describe_alarms)

setup("s3").create_bucket(Bucket="foreign-keys", CreateBucketConfiguration={"Tags": PROD})
bucket = "arn:aws:s3:::foreign-keys"
guards(bucket, "s3:ResourceAccount", ACCOUNT)
flow_log = {"ResourceIds": [vpc], "ResourceType": "VPC", "TrafficType": "ALL", "LogDestinationType": "s3"}
for key in "aws:ResourceTag/env", "s3:BucketTag/env":
    ec2 = under("ec2", allow("*"), deny("s3:PutObject", "*", {"StringEquals": {key: "prod"}}))
    denied(ec2.create_flow_logs, **flow_log, LogDestination=bucket)
