"""Creates a one-time schedule, or prints the message that it sends. Arguments: ENDPOINT create SECONDS|receive."""

import datetime
import json
import sys

import boto3

endpoint, step = sys.argv[1:3]
iam, scheduler, sqs = (boto3.client(name, endpoint_url=endpoint) for name in ("iam", "scheduler", "sqs"))


def policy(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


def create():
    url = sqs.create_queue(QueueName="once")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    trust = policy(Action="sts:AssumeRole", Principal={"Service": "scheduler.amazonaws.com"})
    role = iam.create_role(RoleName="once", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    send = policy(Action="sqs:SendMessage", Resource=arn)
    iam.put_role_policy(RoleName="once", PolicyName="send", PolicyDocument=send)
    due = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=int(sys.argv[3]))
    scheduler.create_schedule(
        Name="once",
        ScheduleExpression=f"at({due:%Y-%m-%dT%H:%M:%S})",
        FlexibleTimeWindow={"Mode": "OFF"},
        Target={"Arn": arn, "RoleArn": role, "Input": "<aws.scheduler.scheduled-time> <aws.scheduler.execution-id>"},
    )
    return f"{due:%Y-%m-%dT%H:%M:%SZ}"


def receive():
    assert [s["Name"] for s in scheduler.list_schedules()["Schedules"]] == ["once"]
    url = sqs.get_queue_url(QueueName="once")["QueueUrl"]
    for _ in range(6):
        for message in sqs.receive_message(QueueUrl=url, WaitTimeSeconds=15).get("Messages", []):
            return message["Body"]
    sys.exit("the schedule did not fire")


sys.stdout.write(create() if step == "create" else receive())
