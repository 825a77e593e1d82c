"""Every operation of SNS."""

from scenario import ACCOUNT, REGION, check, role, run, setup

sns = check("sns")
topic = run("sns").create_topic(Name="news", Tags=[{"Key": "env", "Value": "prod"}])["TopicArn"]
sns.create_topic(Name="news")
sns.list_topics()
for call in (sns.get_topic_attributes, sns.delete_topic, sns.list_subscriptions_by_topic):
    call(TopicArn=topic)
sns.set_topic_attributes(TopicArn=topic, AttributeName="DisplayName", AttributeValue="a")
sns.add_permission(TopicArn=topic, Label="a", AWSAccountId=[ACCOUNT], ActionName=["Publish"])
sns.remove_permission(TopicArn=topic, Label="a")
sns.tag_resource(ResourceArn=topic, Tags=[{"Key": "team", "Value": "web"}])
sns.untag_resource(ResourceArn=topic, TagKeys=["team"])
sns.list_tags_for_resource(ResourceArn=topic)

sns.publish(TopicArn=topic, Message="a")
sns.publish(TargetArn=topic, Message="a")
sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[{"Id": "a", "Message": "a"}])

setup("sqs").create_queue(QueueName="jobs")
queue = f"arn:aws:sqs:{REGION}:{ACCOUNT}:jobs"
subscription = run("sns").subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue)["SubscriptionArn"]
sns.confirm_subscription(TopicArn=topic, Token="a")
sns.list_subscriptions()
sns.get_subscription_attributes(SubscriptionArn=subscription)
sns.set_subscription_attributes(SubscriptionArn=subscription, AttributeName="RawMessageDelivery", AttributeValue="true")
sns.unsubscribe(SubscriptionArn=subscription)

logger = role("logger", "sns.amazonaws.com")
sns.create_topic(Name="logged", Attributes={"SQSFailureFeedbackRoleArn": logger})
sns.set_topic_attributes(TopicArn=topic, AttributeName="HTTPSuccessFeedbackRoleArn", AttributeValue=logger)
