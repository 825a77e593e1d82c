"""Stores a presigned link as the object "python" in $BUCKET."""
import os

import boto3

bucket = os.environ["BUCKET"]
s3 = boto3.client("s3")
s3.put_object(Bucket=bucket, Key="greeting", Body=b"hello")
link = s3.generate_presigned_url("get_object", Params={"Bucket": bucket, "Key": "greeting"})
s3.put_object(Bucket=bucket, Key="python", Body=link.encode())
