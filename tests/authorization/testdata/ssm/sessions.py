from scenario import IMAGE, check, setup

tags = [{"ResourceType": "instance", "Tags": [{"Key": "env", "Value": "prod"}]}]
launched = setup("ec2").run_instances(
    ImageId=IMAGE, InstanceType="t3.nano", MinCount=1, MaxCount=1, TagSpecifications=tags
)
instance = launched["Instances"][0]["InstanceId"]
session = "alice-" + "0" * 29

check("ssm").start_session(Target=instance)
for document in "SSM-SessionManagerRunShell", "AWS-StartPortForwardingSession":
    check("ssm").start_session(Target=instance, DocumentName=document)
check("ssm").terminate_session(SessionId=session)
