"""Example policies of the SQS Developer Guide."""

from scenario import ACCOUNT, allowed, client, denied, other_account, policy, setup, under

ARN = f"arn:aws:sqs:*:{ACCOUNT}:"
admin = setup("sqs")
shared = {"QueueUrl": admin.create_queue(QueueName="shared")["QueueUrl"]}
team = {"QueueUrl": admin.create_queue(QueueName="team_jobs")["QueueUrl"]}

# "Basic examples of IAM policies for Amazon SQS": queues with a prefix
c = under("sqs", {"Effect": "Allow", "Action": "sqs:*", "Resource": ARN + "team_*"})
allowed(c.create_queue, QueueName="team_mail")
allowed(c.delete_queue, **team)
denied(c.create_queue, QueueName="mail")
denied(c.delete_queue, **shared)

# The same page: write to a shared queue
c = under("sqs", {"Effect": "Allow", "Action": "sqs:SendMessage", "Resource": ARN + "shared"})
allowed(c.send_message, MessageBody="a", **shared)
allowed(c.send_message_batch, Entries=[{"Id": "a", "MessageBody": "a"}], **shared)
denied(c.send_message, MessageBody="a", **team)
denied(c.receive_message, **shared)

# The same page: read the size of all queues
c = under("sqs", {"Effect": "Allow", "Action": "sqs:GetQueueAttributes", "Resource": "*"})
allowed(c.get_queue_attributes, **team)
denied(c.purge_queue, **team)


def share(**members):
    statement = {"Effect": "Allow", "Principal": "*", "Action": "sqs:*", "Resource": ARN + "shared", **members}
    admin.set_queue_attributes(Attributes={"Policy": policy(statement)}, **shared)


# "Basic examples of Amazon SQS policies": one permission for one account
partner, credentials = other_account()
c = client("sqs", "try", **credentials)
share(Principal={"AWS": [partner]}, Action="sqs:SendMessage")
allowed(c.send_message, MessageBody="a", **shared)
denied(c.receive_message, **shared)
denied(c.send_message, MessageBody="a", **team)

# The same page: everyone, for a limited time
for end, expect in (("2999-01-01T15:00Z", allowed), ("2010-01-01T15:00Z", denied)):
    share(Condition={"DateGreaterThan": {"aws:CurrentTime": "2010-01-01T12:00Z"},
                     "DateLessThan": {"aws:CurrentTime": end}})
    expect(c.send_message, MessageBody="a", **shared)

# The same page: everyone in a range of addresses, with an exception
for excepted, expect in (("127.0.0.9/32", allowed), ("127.0.0.1/32", denied)):
    share(Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}, "NotIpAddress": {"aws:SourceIp": excepted}})
    expect(c.send_message, MessageBody="a", **shared)
