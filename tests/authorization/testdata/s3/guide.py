"""Bucket policies from "Amazon S3 condition key examples" in the Amazon S3 User Guide."""

from scenario import ACCOUNT, allowed, denied, policy, setup, under
from shorthand import allow, deny

s3 = setup("s3")
bucket = "guide-examples"
objects = f"arn:aws:s3:::{bucket}/*"
photo = {"Bucket": bucket, "Key": "public/photo"}
s3.create_bucket(Bucket=bucket, ObjectOwnership="ObjectWriter")
s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
first, second = (s3.put_object(**photo)["VersionId"] for _ in range(2))
alice = under("s3", name="alice")


def grant(*statements):
    principal = {"Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:user/alice"}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(*(statement | principal for statement in statements)))


def grant_unless(action, condition):
    grant(allow(action, objects), deny(action, objects, condition))


# Uploads must give the bucket's owner full control.
owner = "id=" + s3.get_bucket_acl(Bucket=bucket)["Owner"]["ID"]
grant_unless("s3:PutObject", {"StringNotEquals": {"s3:x-amz-grant-full-control": owner}})
allowed(alice.put_object, **photo, GrantFullControl=owner)
denied(alice.put_object, **photo)

# Uploads must ask for encryption.
grant_unless("s3:PutObject", {"StringNotEquals": {"s3:x-amz-server-side-encryption": "AES256"}})
allowed(alice.put_object, **photo, ServerSideEncryption="AES256")
denied(alice.put_object, **photo)

# Copies only from one folder.
grant_unless("s3:PutObject", {"StringNotLike": {"s3:x-amz-copy-source": f"{bucket}/public/*"}})
allowed(alice.copy_object, Bucket=bucket, Key="copy", CopySource=photo)
denied(alice.copy_object, Bucket=bucket, Key="copy", CopySource=f"{bucket}/private/photo")
denied(alice.put_object, **photo)

# Only one version.
grant_unless("s3:GetObjectVersion", {"StringNotEquals": {"s3:VersionId": first}})
allowed(alice.get_object, **photo, VersionId=first)
denied(alice.get_object, **photo, VersionId=second)

# Only one storage class.
grant(allow("s3:PutObject", objects, {"StringEquals": {"s3:x-amz-storage-class": ["STANDARD_IA"]}}))
allowed(alice.put_object, **photo, StorageClass="STANDARD_IA")
denied(alice.put_object, **photo)

# Buckets only in one region. This is a user's policy.
bob = under("s3", allow("s3:CreateBucket", "arn:aws:s3:::*", {"StringLike": {"s3:LocationConstraint": "sa-east-1"}}))
allowed(bob.create_bucket, Bucket="guide-new", CreateBucketConfiguration={"LocationConstraint": "sa-east-1"})
denied(bob.create_bucket, Bucket="guide-new")
