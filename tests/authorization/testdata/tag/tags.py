from scenario import ACCOUNT, REGION, allowed, check, denied, setup, under
from shorthand import allow, call_each, deny, served

setup("ssm").put_parameter(Name="app", Value="v", Type="String", Tags=[{"Key": "env", "Value": "prod"}])
call_each(
    check("resourcegroupstaggingapi"),
    served("resourcegroupstaggingapi"),
    ResourceARNList=[f"arn:aws:ssm:{REGION}:{ACCOUNT}:parameter/app"],
    Key="env",
    Tags={"team": "red"},
    TagKeys=["env"],
)

protected = {"StringEquals": {"s3:BucketTag/env": "prod"}}
tagger = under("resourcegroupstaggingapi", allow("*"), deny("s3:*", "*", protected))
for env, expect in ("dev", allowed), ("prod", denied):
    tags = [{"Key": "env", "Value": env}]
    setup("s3").create_bucket(Bucket=f"retagged-{env}", CreateBucketConfiguration={"Tags": tags})
    expect(tagger.untag_resources, ResourceARNList=[f"arn:aws:s3:::retagged-{env}"], TagKeys=["env"])
