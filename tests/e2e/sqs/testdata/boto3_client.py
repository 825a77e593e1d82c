"""Uses queues through boto3's client and resource interfaces. The argument is the endpoint."""

import sys

import boto3

sqs = boto3.resource("sqs", endpoint_url=sys.argv[1], region_name="us-east-1")
client = sqs.meta.client
print("boto3", boto3.__version__, client.meta.service_model.protocol)

queue = sqs.create_queue(QueueName="boto", Attributes={"VisibilityTimeout": "60"}, tags={"team": "web"})
assert queue.attributes["VisibilityTimeout"] == "60"
assert sqs.get_queue_by_name(QueueName="boto").url == queue.url
assert queue.url in [q.url for q in sqs.queues.filter(QueueNamePrefix="bo")]
assert client.list_queue_tags(QueueUrl=queue.url)["Tags"] == {"team": "web"}
assert "Messages" not in client.receive_message(QueueUrl=queue.url)

body = '<ü & "x">\r\n😀'
attributes = {
    "text": {"DataType": "String", "StringValue": "é"},
    "bytes": {"DataType": "Binary", "BinaryValue": b"\x00\xff"},
}
queue.send_message(MessageBody=body, MessageAttributes=attributes)
(message,) = queue.receive_messages(WaitTimeSeconds=5, AttributeNames=["All"], MessageAttributeNames=["All"])
assert (message.body, message.message_attributes) == (body, attributes), message.body
assert message.attributes["ApproximateReceiveCount"] == "1"
message.change_visibility(VisibilityTimeout=0)
(message,) = queue.receive_messages()
message.delete()

sent = queue.send_messages(Entries=[{"Id": str(i), "MessageBody": str(i)} for i in range(10)])
assert len(sent["Successful"]) == 10, sent
messages = queue.receive_messages(MaxNumberOfMessages=10)
deleted = queue.delete_messages(Entries=[{"Id": m.body, "ReceiptHandle": m.receipt_handle} for m in messages])
assert len(deleted["Successful"]) == 10, deleted

queue.delete()
try:
    sqs.get_queue_by_name(QueueName="boto")
except client.exceptions.QueueDoesNotExist as error:
    assert error.response["Error"]["Code"] == "AWS.SimpleQueueService.NonExistentQueue", error.response
else:
    sys.exit("the deleted queue exists")
