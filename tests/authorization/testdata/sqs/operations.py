"""Every operation of SQS."""

import json

from scenario import ACCOUNT, REGION, check, run, setup

sqs = check("sqs")
TAGS = {"env": "prod"}
ARN = f"arn:aws:sqs:{REGION}:{ACCOUNT}:"
setup("sqs").create_queue(QueueName="dead", tags=TAGS)
redrive = {"RedrivePolicy": json.dumps({"deadLetterTargetArn": ARN + "dead", "maxReceiveCount": 1})}
url = run("sqs").create_queue(QueueName="jobs", Attributes=redrive, tags=TAGS)["QueueUrl"]
sqs.create_queue(QueueName="jobs")
sqs.list_queues()
sqs.get_queue_url(QueueName="jobs")
for call in (sqs.get_queue_attributes, sqs.delete_queue, sqs.purge_queue, sqs.list_dead_letter_source_queues,
             sqs.list_queue_tags, sqs.receive_message):
    call(QueueUrl=url)
sqs.set_queue_attributes(QueueUrl=url, Attributes=redrive)
sqs.add_permission(QueueUrl=url, Label="a", AWSAccountIds=[ACCOUNT], Actions=["SendMessage"])
sqs.remove_permission(QueueUrl=url, Label="a")
sqs.tag_queue(QueueUrl=url, Tags={"team": "web"})
sqs.untag_queue(QueueUrl=url, TagKeys=["team"])

for name, members in {
    "send_message": {"MessageBody": "a"},
    "delete_message": {"ReceiptHandle": "a"},
    "change_message_visibility": {"ReceiptHandle": "a", "VisibilityTimeout": 1},
}.items():
    getattr(sqs, name)(QueueUrl=url, **members)
    getattr(sqs, name + "_batch")(QueueUrl=url, Entries=[{"Id": "a", **members}])

task = run("sqs").start_message_move_task(SourceArn=ARN + "dead", DestinationArn=ARN + "jobs")
sqs.list_message_move_tasks(SourceArn=ARN + "dead")
sqs.cancel_message_move_task(TaskHandle=task["TaskHandle"])
