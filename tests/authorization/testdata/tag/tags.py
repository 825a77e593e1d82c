from scenario import ACCOUNT, REGION, check, setup
from shorthand import call_each, served

setup("ssm").put_parameter(Name="app", Value="v", Type="String", Tags=[{"Key": "env", "Value": "prod"}])
call_each(
    check("resourcegroupstaggingapi"),
    served("resourcegroupstaggingapi"),
    ResourceARNList=[f"arn:aws:ssm:{REGION}:{ACCOUNT}:parameter/app"],
    Key="env",
    Tags={"team": "red"},
    TagKeys=["env"],
)
