"""Every operation of CloudWatch."""

from scenario import ACCOUNT, REGION, check, run

cloudwatch = check("cloudwatch")
TAGS = [{"Key": "env", "Value": "prod"}]
METRIC = {"Namespace": "Shop", "MetricName": "Orders"}
TIMES = {"StartTime": "2026-01-01", "EndTime": "2026-01-02"}
cloudwatch.put_metric_data(Namespace="Shop", MetricData=[{"MetricName": "Orders", "Value": 1}])
cloudwatch.get_metric_data(MetricDataQueries=[{"Id": "a", "Expression": "TIME_SERIES(1)"}], **TIMES)
cloudwatch.get_metric_statistics(Period=60, Statistics=["Sum"], **METRIC, **TIMES)
cloudwatch.list_metrics()

TOPIC = f"arn:aws:sns:{REGION}:{ACCOUNT}:"
ACTIONS = {"OKActions": [TOPIC + "ok"], "AlarmActions": [TOPIC + "alarm"], "InsufficientDataActions": [TOPIC + "none"]}
LIMIT = {"Period": 60, "Statistic": "Sum", "EvaluationPeriods": 1, "Threshold": 1,
         "ComparisonOperator": "LessThanThreshold", **METRIC}
for client, tags in ((run("cloudwatch"), {"Tags": TAGS}), (cloudwatch, {})):
    client.put_metric_alarm(AlarmName="low", ActionsEnabled=False, **LIMIT, **ACTIONS, **tags)
    client.put_composite_alarm(AlarmName="any", AlarmRule="ALARM(low)", ActionsEnabled=False, **ACTIONS, **tags)
    client.put_dashboard(DashboardName="shop", DashboardBody='{"widgets": []}', **tags)
for call in (cloudwatch.describe_alarms, cloudwatch.delete_alarms, cloudwatch.enable_alarm_actions,
             cloudwatch.disable_alarm_actions):
    call(AlarmNames=["low", "any"])
cloudwatch.describe_alarms()
cloudwatch.describe_alarms_for_metric(**METRIC)
cloudwatch.describe_alarm_history()
cloudwatch.describe_alarm_history(AlarmName="low")
cloudwatch.set_alarm_state(AlarmName="low", StateValue="OK", StateReason="a")

# An asterisk in a name is not a pattern.
run("cloudwatch").put_metric_alarm(AlarmName="orders*2", Tags=TAGS, **LIMIT)
cloudwatch.delete_alarms(AlarmNames=["orders*2"])

cloudwatch.get_dashboard(DashboardName="shop")
cloudwatch.list_dashboards()
cloudwatch.delete_dashboards(DashboardNames=["shop"])
for arn in (f"arn:aws:cloudwatch:{REGION}:{ACCOUNT}:alarm:low", f"arn:aws:cloudwatch::{ACCOUNT}:dashboard/shop"):
    cloudwatch.tag_resource(ResourceARN=arn, Tags=[{"Key": "team", "Value": "web"}])
    cloudwatch.untag_resource(ResourceARN=arn, TagKeys=["team"])
    cloudwatch.list_tags_for_resource(ResourceARN=arn)
