"""Policies from "Identity-based policies" in the AWS Secrets Manager User Guide."""

from scenario import ACCOUNT, REGION, allowed, client, denied, setup, under, user
from shorthand import allow, deny

SERVICE = "secretsmanager"
prefix = f"arn:aws:secretsmanager:{REGION}:{ACCOUNT}:secret:"
names = ["db", "db-admin", "test/db"]
arns = {name: setup(SERVICE).create_secret(Name=name, SecretString="v")["ARN"] for name in names}

# Read and describe one secret.
caller = under(SERVICE, allow(["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"], arns["db"]))
allowed(caller.get_secret_value, SecretId="db")
denied(caller.describe_secret, SecretId="db-admin")

# Read certain secrets in a batch.
reader = user(allow("secretsmanager:BatchGetSecretValue"), allow("secretsmanager:GetSecretValue", arns["db"]))
batch = client(SERVICE, **reader).batch_get_secret_value(SecretIdList=names)
assert [value["Name"] for value in batch["SecretValues"]] == ["db"]
assert [error["ErrorCode"] for error in batch["Errors"]] == ["AccessDeniedException"] * 2

# All secrets in a path.
caller = under(SERVICE, allow("secretsmanager:GetSecretValue", prefix + "test/*"))
allowed(caller.get_secret_value, SecretId="test/db")
denied(caller.get_secret_value, SecretId="db")

# One name with any suffix.
caller = under(SERVICE, allow("secretsmanager:*", prefix + "db-??????"))
allowed(caller.create_secret, Name="db")
allowed(caller.delete_secret, SecretId="db")
denied(caller.delete_secret, SecretId="db-admin")

# Only customer managed keys.
default = setup("kms").describe_key(KeyId="alias/aws/secretsmanager")["KeyMetadata"]
own = setup("kms").create_key()["KeyMetadata"]
setup("kms").create_alias(AliasName="alias/own", TargetKeyId=own["KeyId"])
writes = ["secretsmanager:CreateSecret", "secretsmanager:UpdateSecret"]
caller = under(
    SERVICE,
    allow("*"),
    deny(writes, "*", {"StringLikeIfExists": {"secretsmanager:KmsKeyArn": default["Arn"]}}),
    deny("secretsmanager:CreateSecret", "*", {"Null": {"secretsmanager:KmsKeyArn": "true"}}),
)
denied(caller.create_secret, Name="new")
for expect, keys in (
    (allowed, [own["Arn"], own["KeyId"], "alias/own"]),
    (denied, [default["Arn"], default["KeyId"], "alias/aws/secretsmanager", ""]),
):
    for key in keys:
        expect(caller.create_secret, Name="new", KmsKeyId=key)
        expect(caller.update_secret, SecretId="db", KmsKeyId=key)

# The IAM User Guide's tutorial on attribute-based access control: only the secrets of one's own team.
same_team = {"StringEquals": {"aws:ResourceTag/team": "${aws:PrincipalTag/team}"}}
caller = under(SERVICE, allow("secretsmanager:*", "*", same_team), tags={"team": "red"})
allowed(caller.create_secret, Name="new", Tags=[{"Key": "team", "Value": "red"}])
denied(caller.create_secret, Name="new", Tags=[{"Key": "team", "Value": "blue"}])
denied(caller.tag_resource, SecretId="db", Tags=[{"Key": "team", "Value": "red"}])
