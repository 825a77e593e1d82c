"""Every operation of EventBridge."""

import json

from scenario import ACCOUNT, REGION, check, role, run

events = check("events")
TAGS = [{"Key": "env", "Value": "prod"}]
bus = run("events").create_event_bus(Name="shop", Tags=TAGS)["EventBusArn"]
for call in (events.create_event_bus, events.describe_event_bus, events.update_event_bus, events.delete_event_bus):
    call(Name="shop")
events.put_permission(EventBusName="shop", Action="events:PutEvents", Principal=ACCOUNT, StatementId="a")
events.remove_permission(EventBusName="shop", StatementId="a")
events.put_events(Entries=[
    {"EventBusName": "shop", "Source": "shop", "DetailType": "order", "Detail": "{}"},
    {"Source": "bank", "DetailType": "payment", "Detail": "{}"},
])

sender = role("sender", "events.amazonaws.com")
QUEUE = f"arn:aws:sqs:{REGION}:{ACCOUNT}:jobs"
DETAIL = {"service": ["EC2"], "eventTypeCode": ["ISSUE"], "userIdentity": {"principalId": ["alice"]}}
PATTERN = json.dumps({"source": ["shop"], "detail-type": ["order"], "detail": DETAIL})
tagged = [bus]
for on in ({}, {"EventBusName": bus}):
    tagged.append(run("events").put_rule(Name="all", EventPattern=PATTERN, RoleArn=sender, Tags=TAGS, **on)["RuleArn"])
    events.put_rule(Name="all", EventPattern='{"source": ["bank"]}', **on)
    for call in (events.describe_rule, events.enable_rule, events.disable_rule, events.delete_rule):
        call(Name="all", **on)
    events.put_targets(Rule="all", Targets=[{"Id": "a", "Arn": QUEUE, "RoleArn": sender}], **on)
    events.remove_targets(Rule="all", Ids=["a"], **on)
    events.list_targets_by_rule(Rule="all", **on)
events.list_rule_names_by_target(TargetArn=QUEUE)
events.test_event_pattern(EventPattern=PATTERN, Event="{}")
for arn in tagged:
    events.tag_resource(ResourceARN=arn, Tags=[{"Key": "team", "Value": "web"}])
    events.untag_resource(ResourceARN=arn, TagKeys=["team"])
    events.list_tags_for_resource(ResourceARN=arn)

KEY = {"ApiKeyAuthParameters": {"ApiKeyName": "key", "ApiKeyValue": "secret"}}
connection = run("events").create_connection(Name="hook", AuthorizationType="API_KEY", AuthParameters=KEY)
run("events").create_api_destination(Name="hook", ConnectionArn=connection["ConnectionArn"], HttpMethod="POST",
                                     InvocationEndpoint="https://hook.invalid/")
for call in (events.describe_connection, events.update_connection, events.deauthorize_connection,
             events.delete_connection, events.describe_api_destination, events.update_api_destination,
             events.delete_api_destination):
    call(Name="hook")
events.update_api_destination(Name="hook", HttpMethod="PUT")
for call in (events.list_event_buses, events.list_rules, events.list_connections, events.list_api_destinations):
    call()
