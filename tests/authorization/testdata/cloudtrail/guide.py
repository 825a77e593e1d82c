"""The examples of identity-based policies for trails in the CloudTrail guide."""

from scenario import ACCOUNT, REGION, allowed, denied, under

FIRST = f"arn:aws:cloudtrail:{REGION}:{ACCOUNT}:trail/first"
EVERYTHING = {"Effect": "Allow", "Action": "cloudtrail:*", "Resource": "*"}
LOGGING = ["cloudtrail:StartLogging", "cloudtrail:StopLogging"]
READING = ["cloudtrail:GetTrail", "cloudtrail:GetTrailStatus"]

# Some actions on one trail.
trails = under("cloudtrail", {"Effect": "Allow", "Action": LOGGING + READING, "Resource": FIRST})
allowed(trails.stop_logging, Name="first")
denied(trails.stop_logging, Name="second")
denied(trails.delete_trail, Name="first")

# No other trail.
trails = under("cloudtrail", EVERYTHING, {"Effect": "Deny", "Action": "cloudtrail:*", "NotResource": FIRST})
allowed(trails.get_trail, Name=FIRST)
denied(trails.get_trail, Name="second")

# One trail cannot be stopped.
trails = under("cloudtrail", EVERYTHING, {"Effect": "Deny", "Action": LOGGING, "Resource": FIRST})
allowed(trails.stop_logging, Name="second")
denied(trails.stop_logging, Name="first")
denied(trails.stop_logging, Name=FIRST)

# Reading only.
trails = under("cloudtrail", {"Effect": "Allow", "Action": READING + ["cloudtrail:DescribeTrails"], "Resource": "*"})
allowed(trails.describe_trails)
denied(trails.start_logging, Name="first")
