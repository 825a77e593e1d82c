import json

from scenario import check, role, setup, wait
from sweep import sweep

admin = setup("cloudformation")
queue = {"Type": "AWS::SQS::Queue", "Properties": {"QueueName": "jobs"}}
template = json.dumps({"Resources": {"Queue": queue}})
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
