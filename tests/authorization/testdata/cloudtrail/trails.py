"""Calls every operation on a trail that has tags."""

from scenario import ACCOUNT, REGION, check, policy, role, run, setup

bucket = f"trail-{ACCOUNT}"
setup("s3").create_bucket(Bucket=bucket)
setup("s3").put_bucket_policy(Bucket=bucket, Policy=policy({
    "Effect": "Allow", "Principal": {"Service": "cloudtrail.amazonaws.com"},
    "Action": ["s3:GetBucketAcl", "s3:PutObject"], "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"],
}))
tags = [{"Key": "team", "Value": "web"}]
logs = {
    "CloudWatchLogsLogGroupArn": f"arn:aws:logs:{REGION}:{ACCOUNT}:log-group:audit:*",
    "CloudWatchLogsRoleArn": role("writer", "cloudtrail.amazonaws.com"),
}
arn = run("cloudtrail").create_trail(Name="main", S3BucketName=bucket, TagsList=tags)["TrailARN"]

trails = check("cloudtrail")
trails.create_trail(Name="main", S3BucketName=bucket, **logs)
trails.update_trail(Name=arn, **logs)
trails.get_trail(Name="main")
trails.get_trail_status(Name=arn)
trails.start_logging(Name="main")
trails.stop_logging(Name=arn)
trails.put_event_selectors(TrailName="main", EventSelectors=[{"ReadWriteType": "All"}])
trails.get_event_selectors(TrailName=arn)
trails.get_insight_selectors(TrailName="main")
trails.add_tags(ResourceId=arn, TagsList=[{"Key": "env", "Value": "prod"}])
trails.remove_tags(ResourceId=arn, TagsList=tags)
trails.list_tags(ResourceIdList=[arn])
trails.delete_trail(Name="main")
trails.describe_trails()
trails.list_trails()
trails.list_public_keys()
trails.lookup_events()
