"""Scenarios for EventBridge with boto3. Usage: scenarios.py ENDPOINT SCENARIO [ARGUMENT...]"""
import datetime
import functools
import json
import sys
import time

import boto3
import botocore.exceptions

ENDPOINT = sys.argv[1]
PATIENCE = 90
session = boto3.Session()


@functools.cache
def client(name, of=session):
    return of.client(name, endpoint_url=ENDPOINT)


events, sqs = client("events"), client("sqs")


def error_code(call, **arguments):
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return None


def eventually(look):
    deadline = time.monotonic() + PATIENCE
    while not (found := look()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.1)
    return found


def policy(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


def allow_events(action, resource, source):
    return policy(Principal={"Service": "events.amazonaws.com"}, Action=action, Resource=resource,
                  Condition={"ArnEquals": {"aws:SourceArn": source}})


class Queue:
    """A queue that accepts the deliveries of one rule, or of none."""

    def __init__(self, name, rule=None, api=sqs, **attributes):
        self.api = api
        self.url = api.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]
        self.arn = api.get_queue_attributes(QueueUrl=self.url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
        if rule:
            self.set_policy(allow_events("sqs:SendMessage", self.arn, rule))

    def set_policy(self, document):
        self.api.set_queue_attributes(QueueUrl=self.url, Attributes={"Policy": document})

    def poll(self, wait=2, most=1):
        messages = self.api.receive_message(QueueUrl=self.url, WaitTimeSeconds=wait, MaxNumberOfMessages=most,
                                            MessageAttributeNames=["All"]).get("Messages", [])
        for message in messages:
            self.api.delete_message(QueueUrl=self.url, ReceiptHandle=message["ReceiptHandle"])
        return messages

    def message(self):
        return eventually(self.poll)[0]

    def event(self):
        return json.loads(self.message()["Body"])

    def dead_letter(self):
        message = self.message()
        attributes = {name: value["StringValue"] for name, value in message["MessageAttributes"].items()}
        return json.loads(message["Body"]), attributes


def put_rule(name, pattern=None, bus="default", api=events):
    return api.put_rule(Name=name, EventBusName=bus, EventPattern=json.dumps(pattern or {"source": [name]}))["RuleArn"]


def put_targets(rule, *targets, bus="default", api=events):
    numbered = [{"Id": f"t{i}", **target} for i, target in enumerate(targets)]
    assert api.put_targets(Rule=rule, EventBusName=bus, Targets=numbered)["FailedEntryCount"] == 0


def rule_to_queue(name, pattern=None):
    queue = Queue(name, put_rule(name, pattern))
    put_targets(name, {"Arn": queue.arn})
    return queue


def put_event(source, detail=None, bus="default", api=events):
    entry = {"Source": source, "DetailType": "Test", "Detail": json.dumps(detail or {}), "EventBusName": bus}
    return api.put_events(Entries=[entry])["Entries"][0]["EventId"]


def create_role(name, service, **statement):
    iam = client("iam")
    trust = policy(Principal={"Service": service}, Action="sts:AssumeRole")
    arn = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    iam.put_role_policy(RoleName=name, PolicyName="p", PolicyDocument=policy(**statement))
    return arn


def queues_and_inputs():
    rule = put_rule("orders", {"source": ["orders"], "detail": {"total": [{"numeric": [">", 100]}]}})
    whole, part, constant = (Queue(name, rule) for name in ("whole", "part", "constant"))
    fifo = Queue("shaped.fifo", rule, FifoQueue="true", ContentBasedDeduplication="true")
    by_role = Queue("by-role")
    role = create_role("send", "events.amazonaws.com", Action="sqs:SendMessage", Resource=by_role.arn)
    template = {"InputPathsMap": {"who": "$.detail.who"},
                "InputTemplate": '{"text": "for <who>", "rule": <aws.events.rule-name>}'}
    put_targets("orders", {"Arn": whole.arn}, {"Arn": part.arn, "InputPath": "$.detail"},
                {"Arn": constant.arn, "Input": '{"fixed": true}'}, {"Arn": by_role.arn, "RoleArn": role},
                {"Arn": fifo.arn, "InputTransformer": template, "SqsParameters": {"MessageGroupId": "g"}})
    put_event("orders", {"total": 5})
    detail = {"total": 101, "who": 'A "B" <c> é'}
    event_id = put_event("orders", detail)
    event = whole.event()
    assert (event["id"], event["source"], event["detail"]) == (event_id, "orders", detail), event
    assert part.event() == detail
    assert constant.event() == {"fixed": True}
    assert by_role.event() == event
    assert fifo.event() == {"text": "for " + detail["who"], "rule": "orders"}
    assert not whole.poll(wait=0), "the small order must not match"


def topic_and_log_group():
    sns, logs = client("sns"), client("logs")
    rule = put_rule("fanout")
    topic = sns.create_topic(Name="fanout")["TopicArn"]
    subscriber, dead = Queue("subscriber"), Queue("fanout-dead", rule)
    subscriber.set_policy(policy(Principal={"Service": "sns.amazonaws.com"}, Action="sqs:SendMessage",
                                 Resource=subscriber.arn))
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=subscriber.arn, Attributes={"RawMessageDelivery": "true"})
    logs.create_log_group(logGroupName="/aws/events/fanout")
    group = logs.describe_log_groups(logGroupNamePrefix="/aws/events/fanout")["logGroups"][0]["arn"]
    put_targets("fanout", *({"Arn": arn, "DeadLetterConfig": {"Arn": dead.arn}} for arn in (topic, group)))

    sns.set_topic_attributes(TopicArn=topic, AttributeName="Policy",
                             AttributeValue=allow_events("sns:Publish", topic, rule + "-other"))
    put_event("fanout")
    denied = {a["TARGET_ARN"]: a["ERROR_CODE"] for _, a in (dead.dead_letter(), dead.dead_letter())}
    assert denied == {topic: "NO_PERMISSIONS", group: "NO_PERMISSIONS"}, denied

    sns.set_topic_attributes(TopicArn=topic, AttributeName="Policy",
                             AttributeValue=allow_events("sns:Publish", topic, rule))
    logs.put_resource_policy(policyName="events",
                             policyDocument=allow_events(["logs:CreateLogStream", "logs:PutLogEvents"], group, rule))
    event_id = put_event("fanout")
    assert subscriber.event()["id"] == event_id
    lines = eventually(lambda: logs.filter_log_events(logGroupName="/aws/events/fanout")["events"])
    assert [json.loads(line["message"])["id"] for line in lines] == [event_id], lines


def dead_letters():
    rule = put_rule("denied")
    dead, closed = Queue("dead", rule), Queue("closed", rule + "-other")
    untrusting = create_role("untrusting", "ec2.amazonaws.com", Action="sqs:*", Resource="*")
    for target, code in (({"Arn": closed.arn}, "NO_PERMISSIONS"),
                         ({"Arn": closed.arn, "RoleArn": untrusting}, "FAILED_TO_ASSUME_ROLE")):
        put_targets("denied", {**target, "DeadLetterConfig": {"Arn": dead.arn}})
        event_id = put_event("denied")
        event, attributes = dead.dead_letter()
        assert event["id"] == event_id
        assert (attributes["ERROR_CODE"], attributes["RULE_ARN"]) == (code, rule), attributes
    assert not closed.poll(wait=0)


def other_account(other):
    theirs = client("events", other)
    account = client("sts").get_caller_identity()["Account"]
    bus = theirs.create_event_bus(Name="central")["EventBusArn"]
    their_rule = put_rule("remote", bus="central", api=theirs)
    received, too_far = (Queue(name, their_rule, client("sqs", other)) for name in ("received", "too-far"))
    iam = client("iam", other)
    trust = policy(Principal={"Service": "events.amazonaws.com"}, Action="sts:AssumeRole")
    their_role = iam.create_role(RoleName="back", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    back = {"Arn": events.describe_event_bus()["Arn"], "RoleArn": their_role, "DeadLetterConfig": {"Arn": too_far.arn}}
    put_targets("remote", {"Arn": received.arn}, back, bus="central", api=theirs)

    dead = Queue("remote-dead", put_rule("remote"))
    role = create_role("forward", "events.amazonaws.com", Action="events:PutEvents", Resource=bus)
    put_targets("remote", {"Arn": bus, "RoleArn": role, "DeadLetterConfig": {"Arn": dead.arn}})
    assert error_code(put_event, source="remote", bus=bus) == "AccessDeniedException"
    put_event("remote")
    assert dead.dead_letter()[1]["ERROR_CODE"] == "NO_PERMISSIONS"

    theirs.put_permission(EventBusName="central", Action="events:PutEvents", Principal=account, StatementId="s")
    event_id = put_event("remote")
    event = received.event()
    assert (event["id"], event["account"]) == (event_id, account), event
    assert too_far.dead_letter()[1]["ERROR_CODE"] == "THIRD_ACCOUNT_HOP_DETECTED"
    theirs.remove_targets(Rule="remote", EventBusName="central", Ids=["t1"])
    event_id = put_event("remote", bus=bus)
    assert received.event()["id"] == event_id


def user_permissions():
    iam = client("iam")
    iam.create_user(UserName="app")
    iam.put_user_policy(UserName="app", PolicyName="put", PolicyDocument=policy(
        Action="events:PutEvents", Resource="*", Condition={"StringEquals": {"events:source": "app"}}))
    iam.put_user_policy(UserName="app", PolicyName="targets",
                        PolicyDocument=policy(Action="events:PutTargets", Resource=put_rule("app")))
    key = iam.create_access_key(UserName="app")["AccessKey"]
    app = client("events", boto3.Session(key["AccessKeyId"], key["SecretAccessKey"], region_name=session.region_name))
    put_event("app", api=app)
    entries = [{"Source": source, "DetailType": "Test", "Detail": "{}"} for source in ("app", "bank")]
    assert error_code(app.put_events, Entries=entries) == "AccessDeniedException"
    target = {"Id": "t", "Arn": Queue("app").arn}
    app.put_targets(Rule="app", Targets=[target])
    role = iam.get_role(RoleName="send")["Role"]["Arn"]
    assert error_code(app.put_targets, Rule="app", Targets=[{**target, "RoleArn": role}]) == "AccessDeniedException"
    assert error_code(app.put_targets, Rule="orders", Targets=[target]) == "AccessDeniedException"


def bad_input():
    unknown_operator = json.dumps({"source": [{"begins": "a"}]})
    assert error_code(events.put_rule, Name="bad", EventPattern=unknown_operator) == "InvalidEventPatternException"
    assert error_code(events.put_rule, Name="bad", ScheduleExpression="rate(1 second)") == "ValidationException"
    assert error_code(events.describe_rule, Name="bad") == "ResourceNotFoundException"
    assert error_code(put_event, source="big", detail={"text": "x" * (1 << 20)}) == "ValidationException"
    forged = events.put_events(Entries=[{"Source": "aws.ec2", "DetailType": "Test", "Detail": "{}"}])
    assert forged["Entries"][0]["ErrorCode"] == "NotAuthorizedForSourceException"


def start_schedule():
    rule = events.put_rule(Name="tick", ScheduleExpression="rate(1 minute)")["RuleArn"]
    queue = Queue("tick", rule)
    put_targets("tick", {"Arn": queue.arn})
    event = queue.event()
    assert (event["detail-type"], event["resources"]) == ("Scheduled Event", [rule]), event
    print(json.dumps(event))


def schedule_continues(first):
    ids = {json.loads(first)["time"]: json.loads(first)["id"]}
    queue = eventually(lambda: error_code(sqs.get_queue_url, QueueName="tick") is None and Queue("tick"))
    while len(ids) < 3:
        event = queue.event()
        assert ids.setdefault(event["time"], event["id"]) == event["id"], "a repeated firing has the same id"
    times = sorted(datetime.datetime.strptime(text, "%Y-%m-%dT%H:%M:%SZ") for text in ids)
    assert [(b - a).total_seconds() for a, b in zip(times, times[1:])] == [60, 60], times


def deliveries(other_key, other_secret):
    other = boto3.Session(other_key, other_secret, region_name=session.region_name)
    queues_and_inputs()
    topic_and_log_group()
    dead_letters()
    other_account(other)
    user_permissions()
    bad_input()
    start_schedule()


def ecs_task(image):
    ecs, ec2 = client("ecs"), client("ec2")
    cluster = ecs.create_cluster(clusterName="jobs")["cluster"]["clusterArn"]
    definition = ecs.register_task_definition(
        family="job", networkMode="awsvpc", cpu="256", memory="512", requiresCompatibilities=["FARGATE"],
        containerDefinitions=[{"name": "c", "image": image, "command": ["sh", "-c", "exit $CODE"]}],
    )["taskDefinition"]["taskDefinitionArn"]
    subnet = eventually(lambda: ec2.describe_subnets()["Subnets"])[0]["SubnetId"]
    stopped = rule_to_queue("stopped", {"source": ["aws.ecs"], "detail": {"lastStatus": ["STOPPED"]}})
    put_rule("job")
    overrides = '{"containerOverrides": [{"name": "c", "environment": [{"name": "CODE", "value": "<code>"}]}]}'
    put_targets("job", {
        "Arn": cluster,
        "RoleArn": create_role("run", "events.amazonaws.com", Action="ecs:RunTask", Resource=definition),
        "InputTransformer": {"InputPathsMap": {"code": "$.detail.code"}, "InputTemplate": overrides},
        "EcsParameters": {"TaskDefinitionArn": definition, "LaunchType": "FARGATE", "NetworkConfiguration": {
            "awsvpcConfiguration": {"Subnets": [subnet], "AssignPublicIp": "ENABLED"}}},
    })
    put_event("job", {"code": 42})
    task = stopped.event()["detail"]
    assert (task["startedBy"], task["containers"][0].get("exitCode")) == ("events-rule/job", 42), task


def before_crash(image):
    ec2 = client("ec2")
    states = rule_to_queue("states", {"source": ["aws.ec2"], "detail": {"state": ["pending", "shutting-down"]}})
    eventually(lambda: ec2.describe_subnets()["Subnets"])
    instance = ec2.run_instances(ImageId=image, InstanceType="t3.nano", MinCount=1, MaxCount=1)["Instances"][0]
    assert states.event()["detail"] == {"instance-id": instance["InstanceId"], "state": "pending"}
    rule_to_queue("burst")
    entries = [{"Source": "burst", "DetailType": "Test", "Detail": "{}"}] * 10
    ids = [entry["EventId"] for _ in range(5) for entry in events.put_events(Entries=entries)["Entries"]]
    print(json.dumps({"instance": instance["InstanceId"], "ids": ids}))


def after_crash(text):
    state = json.loads(text)
    client("ec2").terminate_instances(InstanceIds=[state["instance"]])
    burst, missing = Queue("burst"), set(state["ids"])
    while missing:
        missing -= {json.loads(message["Body"])["id"] for message in eventually(lambda: burst.poll(most=10))}
    states = Queue("states")
    eventually(lambda: states.event()["detail"] == {"instance-id": state["instance"], "state": "shutting-down"})


def before_backup():
    rule_to_queue("kept")
    put_event("kept", {"when": "before"})


def after_restore():
    queue = Queue("kept")
    assert queue.event()["detail"] == {"when": "before"}
    put_event("kept", {"when": "after"})
    eventually(lambda: queue.event()["detail"] == {"when": "after"})


globals()[sys.argv[2]](*sys.argv[3:])
