"""Policies from the AWS KMS Developer Guide."""

from scenario import ACCOUNT, allowed, denied, policy, setup, under
from shorthand import allow, deny

kms = setup("kms")
key, other = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
kms.create_alias(AliasName="alias/shop-orders", TargetKeyId=key)
all_keys = f"arn:aws:kms:*:{ACCOUNT}:key/*"

# "Customer managed policy examples": view keys.
caller = under("kms", allow(["kms:DescribeKey", "kms:GetKeyPolicy"], all_keys), allow("kms:ListKeys"))
allowed(caller.list_keys)
allowed(caller.describe_key, KeyId="alias/shop-orders")
denied(caller.disable_key, KeyId=key)

# The same page: create keys, without and with tags.
tags = [{"TagKey": "team", "TagValue": "red"}]
caller = under("kms", allow("kms:CreateKey"))
allowed(caller.create_key)
denied(caller.create_key, Tags=tags)
all_aliases = f"arn:aws:kms:*:{ACCOUNT}:alias/*"
caller = under("kms", allow("kms:CreateKey"), allow("kms:TagResource", all_keys), allow("kms:CreateAlias", all_aliases))
allowed(caller.create_key, Tags=tags)
denied(caller.create_alias, AliasName="alias/new", TargetKeyId=key)  # it needs permission on the key too

# The same page: use certain keys.
caller = under("kms", allow(["kms:Encrypt", "kms:Decrypt"], key))
for used, expect in (key, allowed), (other, denied):
    expect(caller.encrypt, KeyId=used, Plaintext=b"v")
    expect(caller.decrypt, CiphertextBlob=kms.encrypt(KeyId=used, Plaintext=b"v")["CiphertextBlob"])

# The same page: never disable or delete a key.
caller = under("kms", allow("kms:*"), deny(["kms:DisableKey", "kms:ScheduleKeyDeletion"]))
allowed(caller.enable_key, KeyId=key)
denied(caller.disable_key, KeyId=key)
denied(caller.schedule_key_deletion, KeyId=key)

# "Using aliases to control access to KMS keys": by the key's aliases.
condition = {"ForAnyValue:StringLike": {"kms:ResourceAliases": "alias/shop*"}}
caller = under("kms", allow("kms:EnableKeyRotation", all_keys, condition))
allowed(caller.enable_key_rotation, KeyId=key)
denied(caller.enable_key_rotation, KeyId=other)

# The same page: a key policy on the alias in the request.
caller = under("kms", name="alice")
by_alias = allow("kms:GenerateDataKey*", "*", {"StringLike": {"kms:RequestAlias": "alias/*orders*"}})
by_alias["Principal"] = {"AWS": f"arn:aws:iam::{ACCOUNT}:user/alice"}
kms.put_key_policy(KeyId=key, Policy=policy(allow("kms:*") | {"Principal": {"AWS": ACCOUNT}}, by_alias))
allowed(caller.generate_data_key, KeyId="alias/shop-orders")
denied(caller.generate_data_key, KeyId=key)
