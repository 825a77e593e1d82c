"""Scenarios for S3 and ECR events. Usage: events.py ENDPOINT SCENARIO."""

import hashlib
import http.client
import json
import sys
import time
import urllib.parse

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

ENDPOINT = sys.argv[1]
PATIENCE = 90


def client(service):
    config = Config(s3={"addressing_style": "path"}, signature_version="s3v4" if service == "s3" else None)
    return boto3.client(service, endpoint_url=ENDPOINT, config=config)


s3, sqs = client("s3"), client("sqs")
ACCOUNT = client("sts").get_caller_identity()["Account"]


def policy(service, action, resource, source):
    condition = {"ArnEquals": {"aws:SourceArn": source}, "StringEquals": {"aws:SourceAccount": ACCOUNT}}
    statement = {"Effect": "Allow", "Principal": {"Service": service}, "Action": action, "Resource": resource}
    return json.dumps({"Version": "2012-10-17", "Statement": [{**statement, "Condition": condition}]})


class Queue:
    def __init__(self, name):
        self.url = sqs.create_queue(QueueName=name)["QueueUrl"]
        self.arn = sqs.get_queue_attributes(QueueUrl=self.url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]

    def allow(self, service, source):
        document = policy(service, "sqs:SendMessage", self.arn, source)
        sqs.set_queue_attributes(QueueUrl=self.url, Attributes={"Policy": document})

    def allow_bucket(self, bucket):
        self.allow("s3.amazonaws.com", "arn:aws:s3:::" + bucket)

    def poll(self, wait):
        response = sqs.receive_message(QueueUrl=self.url, MaxNumberOfMessages=10, WaitTimeSeconds=wait)
        for message in response.get("Messages", []):
            sqs.delete_message(QueueUrl=self.url, ReceiptHandle=message["ReceiptHandle"])
        return [json.loads(message["Body"]) for message in response.get("Messages", [])]

    def until(self, complete):
        bodies, deadline = [], time.monotonic() + PATIENCE
        while not complete(bodies):
            assert time.monotonic() < deadline, f"{self.arn} has received only {bodies}"
            bodies += self.poll(5)
        return bodies

    def take(self, count):
        bodies = self.until(lambda received: len(received) >= count)
        assert len(bodies) == count, bodies
        return bodies

    def records(self, count):
        return [body["Records"][0] for body in self.take(count)]


def configure(bucket, skip=False, **configuration):
    s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration=configuration, SkipDestinationValidation=skip
    )


def refused(bucket, **configuration):
    try:
        configure(bucket, **configuration)
    except ClientError as error:
        return error.response["Error"]
    raise AssertionError(f"accepted {configuration}")


def post_object(bucket, key, content):
    form = s3.generate_presigned_post(bucket, key)
    parts = [f'name="{name}"\r\n\r\n{value}' for name, value in form["fields"].items()]
    parts.append(f'name="file"; filename="f"\r\n\r\n{content}')
    body = "".join(f"--BOUNDARY\r\nContent-Disposition: form-data; {part}\r\n" for part in parts) + "--BOUNDARY--\r\n"
    connection = http.client.HTTPConnection(urllib.parse.urlsplit(ENDPOINT).netloc)
    connection.request("POST", "/" + bucket, body, {"Content-Type": "multipart/form-data; boundary=BOUNDARY"})
    response = connection.getresponse()
    assert response.status == 204, response.read()


def to_queue():
    bucket, queue = "to-queue", Queue("to-queue")
    s3.create_bucket(Bucket=bucket, ObjectOwnership="BucketOwnerPreferred")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    rule = {
        "Id": "incoming",
        "QueueArn": queue.arn,
        "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectTagging:*", "s3:ObjectAcl:Put"],
        "Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": "in/"}]}},
    }
    assert "Unable to validate" in refused(bucket, QueueConfigurations=[rule])["Message"], "without a policy"
    queue.allow_bucket("another-bucket")
    assert refused(bucket, QueueConfigurations=[rule])["Code"] == "InvalidArgument"
    queue.allow_bucket(bucket)
    assert "ambiguously" in refused(bucket, QueueConfigurations=[rule, {**rule, "Id": "twin"}])["Message"]
    configure(bucket, QueueConfigurations=[rule])
    (test,) = queue.take(1)
    assert (test["Event"], test["Bucket"]) == ("s3:TestEvent", bucket), test
    stored = s3.get_bucket_notification_configuration(Bucket=bucket)["QueueConfigurations"]
    assert stored[0]["Filter"]["Key"]["FilterRules"] == [{"Name": "Prefix", "Value": "in/"}], stored
    configure(bucket, QueueConfigurations=stored)

    key = "in/red flower+é.jpg"
    s3.put_object(Bucket=bucket, Key="out/ignored", Body=b"x")
    put = s3.put_object(Bucket=bucket, Key=key, Body=b"hello")
    (record,) = queue.records(1)
    assert (record["eventName"], record["s3"]["configurationId"]) == ("ObjectCreated:Put", "incoming"), record
    assert record["responseElements"]["x-amz-request-id"] == put["ResponseMetadata"]["RequestId"], record
    created = record["s3"]["object"]
    assert created["key"] == "in/red+flower%2B%C3%A9.jpg", created
    assert (created["size"], created["eTag"], created["versionId"]) == (5, put["ETag"].strip('"'), put["VersionId"])

    s3.copy_object(Bucket=bucket, Key="in/copy", CopySource={"Bucket": bucket, "Key": key})
    post_object(bucket, "in/form", "posted")
    upload = {"Bucket": bucket, "Key": "in/parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = s3.upload_part(**upload, PartNumber=1, Body=b"part")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
    s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.delete_object_tagging(Bucket=bucket, Key=key)
    s3.delete_public_access_block(Bucket=bucket)
    s3.put_object_acl(Bucket=bucket, Key=key, ACL="authenticated-read")
    s3.delete_object(Bucket=bucket, Key=key)
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key, "VersionId": put["VersionId"]}]})
    objects = {record["eventName"]: record["s3"]["object"] for record in queue.records(8)}
    assert sorted(objects) == [
        "ObjectAcl:Put",
        "ObjectCreated:CompleteMultipartUpload",
        "ObjectCreated:Copy",
        "ObjectCreated:Post",
        "ObjectRemoved:Delete",
        "ObjectRemoved:DeleteMarkerCreated",
        "ObjectTagging:Delete",
        "ObjectTagging:Put",
    ], objects
    marker, removed = objects["ObjectRemoved:DeleteMarkerCreated"], objects["ObjectRemoved:Delete"]
    assert created["sequencer"] < marker["sequencer"] < removed["sequencer"], objects


def to_topic():
    bucket, queue, sns = "to-topic", Queue("to-topic"), client("sns")
    s3.create_bucket(Bucket=bucket)
    topic = sns.create_topic(Name="uploads")["TopicArn"]
    queue.allow("sns.amazonaws.com", topic)
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue.arn)
    rule = {"TopicArn": topic, "Events": ["s3:ObjectRemoved:*", "s3:LifecycleExpiration:*"]}
    document = policy("s3.amazonaws.com", "sns:Publish", topic, "arn:aws:s3:::" + bucket)
    sns.set_topic_attributes(TopicArn=topic, AttributeName="Policy", AttributeValue=document)
    configure(bucket, skip=True, TopicConfigurations=[rule])

    def event_name():
        (message,) = queue.take(1)
        assert message["Subject"] == "Amazon S3 Notification", message
        return json.loads(message["Message"])["Records"][0]["eventName"]

    s3.put_object(Bucket=bucket, Key="old/log", Body=b"x")
    s3.put_object(Bucket=bucket, Key="last", Body=b"x")
    expiry = {"Status": "Enabled", "Filter": {"Prefix": "old/"}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [expiry]})
    assert event_name() == "LifecycleExpiration:Delete"
    s3.delete_object(Bucket=bucket, Key="last")
    s3.delete_bucket(Bucket=bucket)
    assert event_name() == "ObjectRemoved:Delete", "the last event outlives its bucket"


def rule_to_queue(name, pattern):
    queue, events = Queue(name), client("events")
    rule = events.put_rule(Name=name, EventPattern=json.dumps(pattern))["RuleArn"]
    queue.allow("events.amazonaws.com", rule)
    events.put_targets(Rule=name, Targets=[{"Id": "queue", "Arn": queue.arn}])
    return queue


def to_eventbridge():
    bucket = "to-eventbridge"
    queue = rule_to_queue(bucket, {"source": ["aws.s3"], "detail": {"bucket": {"name": [bucket]}}})
    s3.create_bucket(Bucket=bucket)
    configure(bucket, EventBridgeConfiguration={})
    assert s3.get_bucket_notification_configuration(Bucket=bucket)["EventBridgeConfiguration"] == {}
    s3.put_object(Bucket=bucket, Key="report.csv", Body=b"hello")
    s3.delete_object(Bucket=bucket, Key="report.csv")
    events = {event["detail-type"]: event for event in queue.take(2)}
    created, deleted = events["Object Created"], events["Object Deleted"]
    assert (created["account"], created["resources"]) == (ACCOUNT, ["arn:aws:s3:::" + bucket]), created
    assert (created["detail"]["reason"], created["detail"]["object"]["size"]) == ("PutObject", 5), created
    assert deleted["detail"]["deletion-type"] == "Permanently Deleted", deleted


def from_registry():
    queue, ecr = rule_to_queue("images", {"detail-type": ["ECR Image Action"]}), client("ecr")
    repository = {"repositoryName": "web"}
    ecr.create_repository(**repository)
    upload = {**repository, "uploadId": ecr.initiate_layer_upload(**repository)["uploadId"]}
    ecr.upload_layer_part(**upload, partFirstByte=0, partLastByte=1, layerPartBlob=b"{}")
    config = "sha256:" + hashlib.sha256(b"{}").hexdigest()
    ecr.complete_layer_upload(**upload, layerDigests=[config])
    manifest = {
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": config, "size": 2},
        "layers": [],
    }
    image = ecr.put_image(**repository, imageManifest=json.dumps(manifest), imageTag="v1")["image"]["imageId"]
    ecr.batch_delete_image(**repository, imageIds=[{"imageTag": "v1"}])
    details = [event["detail"] for event in queue.take(2)]
    seen = sorted((detail["action-type"], detail["image-tag"], detail["image-digest"]) for detail in details)
    assert seen == [("DELETE", "v1", image["imageDigest"]), ("PUSH", "v1", image["imageDigest"])], seen


def before_crash():
    """Leaves events that cannot be delivered yet, and checks that they hold up no other bucket."""
    stuck, healthy = Queue("stuck"), Queue("healthy")
    healthy.allow_bucket("healthy")
    for bucket, queue in ("stuck", stuck), ("healthy", healthy):
        s3.create_bucket(Bucket=bucket)
        configure(bucket, skip=True, QueueConfigurations=[{"QueueArn": queue.arn, "Events": ["s3:ObjectCreated:*"]}])
    s3.create_bucket(Bucket="busy")
    configure("busy", EventBridgeConfiguration={})
    for number in range(3):
        s3.put_object(Bucket="stuck", Key=str(number), Body=b"x")
    s3.put_object(Bucket="healthy", Key="k", Body=b"x")
    assert healthy.records(1)[0]["s3"]["object"]["key"] == "k"
    assert not stuck.poll(0), "delivered without a queue policy"


def after_crash():
    stuck = Queue("stuck")
    stuck.allow_bucket("stuck")
    written = {"0", "1", "2"}
    stuck.until(lambda bodies: {body["Records"][0]["s3"]["object"]["key"] for body in bodies} == written)


SCENARIOS = [to_queue, to_topic, to_eventbridge, from_registry, before_crash, after_crash]
{scenario.__name__: scenario for scenario in SCENARIOS}[sys.argv[2]]()
