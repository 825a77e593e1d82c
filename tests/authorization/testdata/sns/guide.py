"""The examples of "Using identity-based policies with Amazon SNS" in the SNS Developer Guide."""

from scenario import ACCOUNT, allowed, denied, policy, setup, under

ARN = f"arn:aws:sns:*:{ACCOUNT}:"
admin = setup("sns")
news = {"TopicArn": admin.create_topic(Name="news")["TopicArn"]}
alerts = {"TopicArn": admin.create_topic(Name="alerts")["TopicArn"]}

# Create and manage topics
MANAGE = ["sns:CreateTopic", "sns:ListTopics", "sns:SetTopicAttributes", "sns:DeleteTopic"]
c = under("sns", {"Effect": "Allow", "Action": MANAGE, "Resource": "*"})
allowed(c.create_topic, Name="a")
allowed(c.list_topics)
allowed(c.set_topic_attributes, AttributeName="DisplayName", AttributeValue="a", **news)
denied(c.create_topic, Name="a", Tags=[{"Key": "env", "Value": "prod"}])
denied(c.publish, Message="a", **news)

# Publish to one topic
c = under("sns", {"Effect": "Allow", "Action": "sns:Publish", "Resource": ARN + "news"})
allowed(c.publish, Message="a", **news)
denied(c.publish, Message="a", **alerts)
denied(c.publish, Message="a", TargetArn=alerts["TopicArn"])

# Subscribe only the company's email addresses
company = {"StringLike": {"SNS:Endpoint": "*@shop.invalid"}, "StringEquals": {"sns:Protocol": "email"}}
c = under("sns", {"Effect": "Allow", "Action": "sns:Subscribe", "Resource": "*", "Condition": company})
allowed(c.subscribe, Protocol="email", Endpoint="ann@shop.invalid", **news)
denied(c.subscribe, Protocol="email", Endpoint="ann@home.invalid", **news)
denied(c.subscribe, Protocol="email-json", Endpoint="ann@shop.invalid", **news)

# Keep a partner from managing other topics, despite a broad policy
c = under("sns", {"Effect": "Allow", "Action": "sns:*", "Resource": "*"},
          {"Effect": "Deny", "NotAction": "sns:Publish", "NotResource": ARN + "news"})
allowed(c.publish, Message="a", **news)
denied(c.delete_topic, **alerts)
denied(c.list_topics)

# A topic's policy adds to a user's, and the user's Deny overrides it
ann = under("sns", {"Effect": "Allow", "Action": "sns:Subscribe", "Resource": "*"}, name="ann")
ben = under("sns", {"Effect": "Deny", "Action": "sns:Publish", "Resource": "*"}, name="ben")
both = {"AWS": [f"arn:aws:iam::{ACCOUNT}:user/{name}" for name in ("ann", "ben")]}
document = policy({"Effect": "Allow", "Principal": both, "Action": "sns:Publish", "Resource": news["TopicArn"]})
admin.set_topic_attributes(AttributeName="Policy", AttributeValue=document, **news)
allowed(ann.subscribe, Protocol="email", Endpoint="ann@shop.invalid", **alerts)
allowed(ann.publish, Message="a", **news)
denied(ann.publish, Message="a", **alerts)
denied(ben.publish, Message="a", **news)
