"""Uses SNS and SQS through boto3. The argument is the endpoint's URL."""

import json
import sys
import time

import boto3

sns = boto3.client("sns", endpoint_url=sys.argv[1], region_name="us-east-1")
sqs = boto3.resource("sqs", endpoint_url=sys.argv[1], region_name="us-east-1")


def queue_for(name, topic):
    """Creates a queue whose policy lets one topic send to it."""
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "sns.amazonaws.com"},
        "Action": "sqs:SendMessage",
        "Resource": "*",
        "Condition": {"ArnEquals": {"aws:SourceArn": topic}},
    }
    attributes = {"Policy": json.dumps({"Version": "2012-10-17", "Statement": [statement]})}
    if name.endswith(".fifo"):
        attributes["FifoQueue"] = "true"
    return sqs.create_queue(QueueName=name, Attributes=attributes)


def subscribe(topic, queue, **attributes):
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue.attributes["QueueArn"], Attributes=attributes)
    return queue


def receive(queue, count):
    """Returns a queue's messages, of which there must be exactly count."""
    messages = []
    deadline = time.monotonic() + 60
    while True:
        waiting = len(messages) < count and time.monotonic() < deadline
        batch = queue.receive_messages(
            MaxNumberOfMessages=10,
            WaitTimeSeconds=5 if waiting else 0,
            AttributeNames=["All"],
            MessageAttributeNames=["All"],
        )
        for message in batch:
            message.delete()
        messages += batch
        if not waiting:
            assert len(messages) == count, (queue.url, [m.body for m in messages])
            return messages


def fan_out_and_filters():
    topic = sns.create_topic(Name="orders")["TopicArn"]
    everything = subscribe(topic, queue_for("everything", topic))
    large = subscribe(
        topic,
        queue_for("large", topic),
        RawMessageDelivery="true",
        FilterPolicy=json.dumps({"total": [{"numeric": [">", 100]}]}),
    )
    nordic = subscribe(
        topic,
        queue_for("nordic", topic),
        RawMessageDelivery="true",
        FilterPolicyScope="MessageBody",
        FilterPolicy=json.dumps({"customer": {"country": ["NO", "SE"]}}),
    )
    attributes = {
        "total": {"DataType": "Number", "StringValue": "250"},
        "stamp": {"DataType": "Binary", "BinaryValue": b"\x00\xff"},
    }
    swedish = json.dumps({"customer": {"country": "SE"}})
    small = {"total": {"DataType": "Number", "StringValue": "5"}}
    sns.publish(TopicArn=topic, Message=swedish, MessageAttributes=small)
    sent = sns.publish(TopicArn=topic, Subject="Order", Message="not JSON", MessageAttributes=attributes)

    envelopes = {e["MessageId"]: e for e in (json.loads(m.body) for m in receive(everything, 2))}
    envelope = envelopes[sent["MessageId"]]
    assert (envelope["TopicArn"], envelope["Subject"], envelope["Message"]) == (topic, "Order", "not JSON"), envelope
    assert envelope["MessageAttributes"]["stamp"] == {"Type": "Binary", "Value": "AP8="}, envelope
    [raw] = receive(large, 1)
    assert (raw.body, raw.message_attributes) == ("not JSON", attributes), raw.message_attributes
    assert receive(nordic, 1)[0].body == swedish


def fifo_order_and_deduplication():
    attributes = {"FifoTopic": "true", "ContentBasedDeduplication": "true"}
    topic = sns.create_topic(Name="ledger.fifo", Attributes=attributes)["TopicArn"]
    ordered = subscribe(topic, queue_for("ledger.fifo", topic))
    # A standard queue does not deduplicate, so it shows that the topic does.
    standard = subscribe(topic, queue_for("ledger", topic))
    ids = []
    for start in (0, 10, 0):
        numbers = range(start, start + 10)
        entries = [{"Id": str(n), "Message": str(n), "MessageGroupId": f"g{n % 2}"} for n in numbers]
        result = sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)
        ids.append([entry["MessageId"] for entry in result["Successful"]])
    assert ids[0] == ids[2] != ids[1], ids
    sns.publish(TopicArn=topic, Message="20", MessageGroupId="g0")
    sns.publish(TopicArn=topic, Message="21", MessageGroupId="g1")

    messages = receive(ordered, 22)
    for group in (0, 1):
        envelopes = [json.loads(m.body) for m in messages if m.attributes["MessageGroupId"] == f"g{group}"]
        assert [int(e["Message"]) for e in envelopes] == list(range(group, 22, 2)), envelopes
        sequence = [int(e["SequenceNumber"]) for e in envelopes]
        assert sequence == sorted(set(sequence)), sequence
    receive(standard, 22)


def denied_delivery_goes_to_the_dead_letter_queue():
    topic = sns.create_topic(Name="denied")["TopicArn"]
    dead = queue_for("dead", topic)
    redrive = json.dumps({"deadLetterTargetArn": dead.attributes["QueueArn"]})
    without_policy = subscribe(topic, sqs.create_queue(QueueName="private"), RedrivePolicy=redrive)
    for_another_topic = subscribe(topic, queue_for("other", topic + "-other"), RedrivePolicy=redrive)
    sns.publish(TopicArn=topic, Message="refused")
    assert [json.loads(m.body)["Message"] for m in receive(dead, 2)] == ["refused", "refused"]
    receive(without_policy, 0)
    receive(for_another_topic, 0)


fan_out_and_filters()
fifo_order_and_deduplication()
denied_delivery_goes_to_the_dead_letter_queue()
