"""Every operation of EventBridge Scheduler."""

from scenario import ACCOUNT, REGION, check, role, run

scheduler = check("scheduler")
arn = run("scheduler").create_schedule_group(Name="jobs", Tags=[{"Key": "env", "Value": "prod"}])["ScheduleGroupArn"]
for call in (scheduler.create_schedule_group, scheduler.get_schedule_group, scheduler.delete_schedule_group):
    call(Name="jobs")
scheduler.list_schedule_groups()
scheduler.tag_resource(ResourceArn=arn, Tags=[{"Key": "team", "Value": "web"}])
scheduler.untag_resource(ResourceArn=arn, TagKeys=["team"])
scheduler.list_tags_for_resource(ResourceArn=arn)

target = {"Arn": f"arn:aws:sqs:{REGION}:{ACCOUNT}:jobs", "RoleArn": role("sender", "scheduler.amazonaws.com")}
for group in ({}, {"GroupName": "jobs"}):
    for call in (scheduler.create_schedule, scheduler.update_schedule):
        call(Name="daily", ScheduleExpression="rate(1 day)", FlexibleTimeWindow={"Mode": "OFF"}, Target=target, **group)
    scheduler.get_schedule(Name="daily", **group)
    scheduler.delete_schedule(Name="daily", **group)
    scheduler.list_schedules(**group)
