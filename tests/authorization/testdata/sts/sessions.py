from scenario import ACCOUNT, check, policy, setup
from shorthand import call_each, served

trust = policy({"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "sts:*"})
role = setup("iam").create_role(RoleName="app", AssumeRolePolicyDocument=trust, Tags=[{"Key": "env", "Value": "prod"}])
call_each(
    check("sts"),
    served("sts"),
    RoleArn=role["Role"]["Arn"],
    RoleSessionName="job",
    ExternalId="partner",
    SourceIdentity="alice",
    Tags=[{"Key": "team", "Value": "red"}],
    TransitiveTagKeys=["team"],
    WebIdentityToken="token",
    Name="guest",
    AccessKeyId="A" * 20,
    EncodedMessage="message",
)
