"""The resources that Lambda's scenarios share."""

import io
import zipfile

from scenario import ACCOUNT, REGION, policy, role, setup

_archive = io.BytesIO()
with zipfile.ZipFile(_archive, "w") as _files:
    _files.writestr("bootstrap", "#!/bin/sh\n")

ARN = f"arn:aws:lambda:{REGION}:{ACCOUNT}:"
CODE = {"ZipFile": _archive.getvalue()}
FUNCTION = {"Runtime": "provided.al2023", "Handler": "a", "Code": CODE, "Role": role("code", "lambda.amazonaws.com")}
QUEUE = f"arn:aws:sqs:{REGION}:{ACCOUNT}:jobs"

_rights = policy({"Effect": "Allow", "Action": ["sqs:*", "ec2:*"], "Resource": "*"})
setup("iam").put_role_policy(RoleName="code", PolicyName="rights", PolicyDocument=_rights)
setup("sqs").create_queue(QueueName="jobs")


def network():
    """Creates a VPC, and returns its ID and a VpcConfig."""
    ec2 = setup("ec2")
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.0.0.0/24")["Subnet"]["SubnetId"]
    group = ec2.create_security_group(VpcId=vpc, GroupName="code", Description="code")["GroupId"]
    return vpc, {"SubnetIds": [subnet], "SecurityGroupIds": [group]}
