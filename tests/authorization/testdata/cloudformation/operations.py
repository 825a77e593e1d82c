import json

from scenario import ACCOUNT, REGION, allowed, check, client, denied, policy, role, setup, under, user, wait
from shorthand import sweep

admin = setup("cloudformation")
topic = {"Type": "AWS::SNS::Topic", "Properties": {"TopicName": "jobs"}}
template = json.dumps({"Resources": {"Topic": topic}})
prod = [{"Key": "env", "Value": "prod"}]
blue = [{"Key": "team", "Value": "blue"}]
admin.create_stack(StackName="app", TemplateBody=template, Tags=prod)
wait(lambda: admin.describe_stacks(StackName="app")["Stacks"][0]["StackStatus"] == "CREATE_COMPLETE")
change_set = admin.create_change_set(StackName="app", ChangeSetName="next", TemplateBody=template, Tags=blue)["Id"]

stacks = check("cloudformation")
imported = {"ResourceType": "AWS::S3::Bucket", "LogicalResourceId": "Data", "ResourceIdentifier": {"BucketName": "x"}}
members = {
    "StackName": "app",
    "ChangeSetName": "next",
    "RoleARN": role("deployer", "cloudformation.amazonaws.com"),
    "TemplateURL": "https://templates.s3.amazonaws.com/app.json",
    "StackPolicyURL": "https://templates.s3.amazonaws.com/policy.json",
    "ResourceTypes": ["AWS::SQS::Queue"],
    "ResourcesToImport": [imported],
    "Tags": blue,
}
sweep(stacks, members)
stacks.describe_stacks()
stacks.execute_change_set(ChangeSetName=change_set)
stacks.update_stack(StackName="app", StackPolicyDuringUpdateURL="https://templates.s3.amazonaws.com/open.json")

everything = {"Effect": "Allow", "Action": "*", "Resource": "*"}
nothing = everything | {"Effect": "Deny"}
stacks = under("cloudformation", everything, nothing | {"Resource": change_set})
allowed(stacks.describe_events, StackName="app")
denied(stacks.describe_events, ChangeSetName=change_set)

# A stack's resources can be protected from deletion by hand.
in_stack = {"Null": {"aws:ResourceTag/aws:cloudformation:stack-name": "false"}}
sns = under("sns", everything, nothing | {"Condition": in_stack})
allowed(sns.delete_topic, TopicArn=setup("sns").create_topic(Name="loose")["TopicArn"])
denied(sns.delete_topic, TopicArn=f"arn:aws:sns:{REGION}:{ACCOUNT}:jobs")

# The handlers check a stack's tags, so these calls run.
empty = json.dumps({"Resources": {"Handle": {"Type": "AWS::CloudFormation::WaitConditionHandle"}}})
for action in "cloudformation:UntagResource", "cloudformation:TagResource":
    stacks = client("cloudformation", **user(everything, nothing | {"Action": action}))
    denied(stacks.update_stack, StackName="app", TemplateBody=template, Tags=blue)
    denied(stacks.create_change_set, StackName="app", ChangeSetName="retag", TemplateBody=template, Tags=blue)
    denied(stacks.execute_change_set, ChangeSetName=change_set)
stacks.create_change_set(StackName="app", ChangeSetName="same-tags", TemplateBody=empty, Tags=prod)

on_create = nothing | {"Condition": {"StringEquals": {"cloudformation:CreateAction": "CreateStack"}}}
stacks = client("cloudformation", **user(everything, on_create))
denied(stacks.create_stack, StackName="tagged", TemplateBody=empty, Tags=blue)
stacks.create_stack(StackName="untagged", TemplateBody=empty)

# Like the CDK's deployment role, this one has no Allow for tagging. Nor have its boundary and its session.
iam = setup("iam")
creating = policy(everything | {"Action": "cloudformation:CreateStack"})
managed = iam.create_policy(PolicyName="creating", PolicyDocument=creating)["Policy"]["Arn"]
trust = policy({"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "sts:AssumeRole"})
arn = iam.create_role(RoleName="cdk", AssumeRolePolicyDocument=trust, PermissionsBoundary=managed)["Role"]["Arn"]
iam.attach_role_policy(RoleName="cdk", PolicyArn=managed)
key = setup("sts").assume_role(RoleArn=arn, RoleSessionName="deploy", Policy=creating)["Credentials"]
stacks = client(
    "cloudformation",
    aws_access_key_id=key["AccessKeyId"],
    aws_secret_access_key=key["SecretAccessKey"],
    aws_session_token=key["SessionToken"],
)
stacks.create_stack(StackName="tagged", TemplateBody=empty, Tags=blue)
