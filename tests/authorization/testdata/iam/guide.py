"""Policies from the IAM User Guide. Each comment names a page."""

from scenario import ACCOUNT, allowed, denied, policy, setup, under, user
from shorthand import allow, deny

iam = setup("iam")
prefix = f"arn:aws:iam::{ACCOUNT}"
document = policy(allow("s3:*"))
others_key = user(name="free")["aws_access_key_id"]

# access_policies_boundaries: delegate the management of users who have a boundary.
boundary = iam.create_policy(PolicyName="boundary", PolicyDocument=document)["Policy"]["Arn"]
iam.create_user(UserName="bounded", PermissionsBoundary=boundary)
actions = ["iam:CreateUser", "iam:PutUserPolicy", "iam:PutUserPermissionsBoundary"]
caller = under("iam", allow(actions, "*", {"StringEquals": {"iam:PermissionsBoundary": boundary}}))
allowed(caller.create_user, UserName="new", PermissionsBoundary=boundary)
allowed(caller.put_user_policy, UserName="bounded", PolicyName="p", PolicyDocument=document)
denied(caller.create_user, UserName="new")
denied(caller.put_user_policy, UserName="free", PolicyName="p", PolicyDocument=document)
denied(caller.put_user_permissions_boundary, UserName="bounded", PermissionsBoundary=f"{prefix}:policy/wide")

# reference_policies_examples_iam_credentials_console: rotate one's own credentials.
caller = under("iam", allow(["iam:*AccessKey*", "iam:GetUser"], "arn:aws:iam::*:user/${aws:username}"), name="alice")
own_key = iam.list_access_keys(UserName="alice")["AccessKeyMetadata"][0]["AccessKeyId"]
allowed(caller.create_access_key)
allowed(caller.get_access_key_last_used, AccessKeyId=own_key)
denied(caller.create_access_key, UserName="free")
denied(caller.get_access_key_last_used, AccessKeyId=others_key)

# reference_policies_examples_iam-new-user-tag: create users only with certain tags.
condition = {
    "StringEqualsIfExists": {"aws:RequestTag/team": ["red", "blue"]},
    "ForAllValues:StringEquals": {"aws:TagKeys": ["team"]},
}
caller = under("iam", allow(["iam:CreateUser", "iam:TagUser"], "*", condition))
allowed(caller.create_user, UserName="new", Tags=[{"Key": "team", "Value": "red"}])
denied(caller.create_user, UserName="new", Tags=[{"Key": "team", "Value": "green"}])
denied(caller.create_user, UserName="new", Tags=[{"Key": "admin", "Value": "yes"}])

# access_controlling: attach only a team's policies, and only to its groups.
iam.create_group(GroupName="red", Path="/red/")
iam.create_group(GroupName="staff")
condition = {"ArnLike": {"iam:PolicyARN": f"{prefix}:policy/red/*"}}
caller = under("iam", allow("iam:AttachGroupPolicy", f"{prefix}:group/red/*", condition))
allowed(caller.attach_group_policy, GroupName="red", PolicyArn=f"{prefix}:policy/red/read")
denied(caller.attach_group_policy, GroupName="staff", PolicyArn=f"{prefix}:policy/red/read")
denied(caller.attach_group_policy, GroupName="red", PolicyArn=boundary)

# reference_policies_examples_iam_users-manage-group: only certain users manage a group.
staff = "arn:aws:iam::*:group/staff"
only_bob = deny("iam:AddUserToGroup", staff, {"StringNotEquals": {"aws:username": ["bob"]}})
for name, expect in ("bob", allowed), ("carol", denied):
    caller = under("iam", allow("iam:*Group*", staff), only_bob, name=name)
    allowed(caller.get_group, GroupName="staff")
    expect(caller.add_user_to_group, GroupName="staff", UserName="free")

# reference_policies_examples_iam-assume-tagged-role: assume only the roles of one project.
caller = under("sts", allow("sts:AssumeRole", "*", {"StringEquals": {"iam:ResourceTag/project": "shop"}}))
trust = policy({"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "sts:AssumeRole"})
for project, expect in ("shop", allowed), ("bank", denied):
    iam.create_role(RoleName=project, AssumeRolePolicyDocument=trust, Tags=[{"Key": "project", "Value": project}])
    expect(caller.assume_role, RoleArn=f"{prefix}:role/{project}", RoleSessionName="job")
