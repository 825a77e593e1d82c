"""Multipart uploads with boto3's default settings. Expected ETags and checksums are computed here."""
import base64
import hashlib
import io
import os
import unittest
import zlib

import boto3
from botocore.exceptions import ClientError

BUCKET, ENDPOINT = os.environ["BUCKET"], os.environ["ENDPOINT"]
LARGE, SMALL = os.urandom(5 << 20), b"the end"


def client(**headers):
    """Headers stand in for parameters that the boto3 of older distributions lacks."""
    made = boto3.client("s3", endpoint_url=ENDPOINT)
    extra = {name.replace("_", "-"): value for name, value in headers.items()}
    made.meta.events.register("before-call.s3", lambda params, **_: params["headers"].update(extra))
    return made


def b64(raw):
    return base64.b64encode(raw).decode()


s3 = client()


class Multipart(unittest.TestCase):
    def setUp(self):
        self.object = {"Bucket": BUCKET, "Key": self.id()}

    def start(self, via=s3, **params):
        self.has_algorithm = "ChecksumAlgorithm" in params
        self.upload = {**self.object, "UploadId": via.create_multipart_upload(**self.object, **params)["UploadId"]}

    def part(self, number, body, **params):
        answer = s3.upload_part(**self.upload, PartNumber=number, Body=body, **params)
        listed = ("ETag", "Checksum") if self.has_algorithm else "ETag"
        return {"PartNumber": number, **{k: v for k, v in answer.items() if k.startswith(listed)}}

    def complete(self, *parts, via=s3, **params):
        return via.complete_multipart_upload(**self.upload, MultipartUpload={"Parts": parts}, **params)

    def read(self, **params):
        return s3.get_object(**self.object, **params)["Body"].read()

    def refused(self, code, call, *args, **params):
        with self.assertRaises(ClientError) as caught:
            call(*args, **params)
        self.assertEqual(code, caught.exception.response["Error"]["Code"], caught.exception)

    def test_managed_transfer(self):
        s3.upload_fileobj(io.BytesIO(LARGE * 2), **self.object)
        back = io.BytesIO()
        s3.download_fileobj(Fileobj=back, **self.object)
        self.assertTrue(back.getvalue() == LARGE * 2)

    def test_parts_become_one_object(self):
        self.start(ContentType="text/plain", Metadata={"k": "v"})
        replaced, unused = self.part(9, b"replaced"), self.part(5, b"unused")
        last, first = self.part(9, SMALL), self.part(2, LARGE)
        pages = s3.get_paginator("list_parts").paginate(**self.upload, MaxParts=2)
        self.assertEqual([[2, 5], [9]], [[p["PartNumber"] for p in page["Parts"]] for page in pages])
        self.refused("InvalidArgument", self.part, 10001, SMALL)
        self.refused("MalformedXML", self.complete)
        self.refused("InvalidPart", self.complete, first, replaced)
        self.refused("InvalidPart", self.complete, {**last, "PartNumber": 10})
        self.refused("InvalidPartOrder", self.complete, last, first)
        self.refused("EntityTooSmall", self.complete, unused, last)
        self.refused("InvalidRequest", self.complete, first, last, via=client(x_amz_mp_object_size="1"))
        self.refused("NoSuchKey", self.read)

        etag = '"%s-2"' % hashlib.md5(hashlib.md5(LARGE).digest() + hashlib.md5(SMALL).digest()).hexdigest()
        done = self.complete(first, last)
        self.assertEqual((etag, f"{ENDPOINT}/{BUCKET}/{self.id()}"), (done["ETag"], done["Location"]))
        self.assertEqual(etag, self.complete(first, last)["ETag"], "a retry")
        self.refused("NoSuchUpload", self.complete, first)
        self.refused("NoSuchUpload", s3.abort_multipart_upload, **self.upload)
        self.assertTrue(self.read() == LARGE + SMALL)
        self.assertEqual(LARGE[-3:] + SMALL, self.read(Range="bytes=-10"))
        self.assertEqual(SMALL, self.read(PartNumber=2))
        head = s3.head_object(**self.object)
        self.assertEqual(("text/plain", {"k": "v"}), (head["ContentType"], head["Metadata"]))

    def test_composite_checksum(self):
        self.start(ChecksumAlgorithm="SHA256")
        self.refused("InvalidRequest", self.part, 1, SMALL, ChecksumAlgorithm="CRC32")
        self.refused("BadDigest", self.part, 1, SMALL, ChecksumSHA256=b64(bytes(32)))
        first, last = self.part(1, LARGE, ChecksumAlgorithm="SHA256"), self.part(2, SMALL, ChecksumAlgorithm="SHA256")
        self.refused("InvalidPartOrder", self.complete, last)
        self.refused("InvalidRequest", self.complete, {"PartNumber": 1, "ETag": first["ETag"]})
        self.refused("InvalidPart", self.complete, {**first, "ChecksumSHA256": last["ChecksumSHA256"]})
        want = hashlib.sha256(hashlib.sha256(LARGE).digest() + hashlib.sha256(SMALL).digest()).digest()
        self.assertEqual(b64(want) + "-2", self.complete(first, last)["ChecksumSHA256"])

    def test_full_object_checksum(self):
        full = client(x_amz_checksum_type="FULL_OBJECT")
        self.refused("InvalidRequest", self.start, full, ChecksumAlgorithm="SHA256")
        self.start(full, ChecksumAlgorithm="CRC32")
        parts = self.part(1, LARGE), self.part(2, SMALL)
        want = b64(zlib.crc32(LARGE + SMALL).to_bytes(4, "big"))
        self.refused("BadDigest", self.complete, *parts, ChecksumCRC32=b64(bytes(4)))
        self.complete(*parts, via=full, ChecksumCRC32=want)
        self.assertEqual(want, s3.head_object(**self.object, ChecksumMode="ENABLED")["ChecksumCRC32"])

    def test_copied_part_and_conditions(self):
        etag = s3.put_object(**self.object, Body=SMALL)["ETag"]
        self.start()
        copy = {**self.upload, "PartNumber": 1, "CopySource": self.object}
        for bad in "bytes=4-7", "bytes=4-", "bytes=3-2", "0-1":
            self.refused("InvalidArgument", s3.upload_part_copy, **copy, CopySourceRange=bad)
        copied = s3.upload_part_copy(**copy, CopySourceRange="bytes=4-6")["CopyPartResult"]
        part = {"PartNumber": 1, "ETag": copied["ETag"]}
        self.refused("PreconditionFailed", self.complete, part, via=client(If_None_Match="*"))
        self.complete(part, via=client(If_Match=etag))
        self.assertEqual(b"end", self.read())

    def test_listing_and_abort(self):
        started = []
        for _ in range(3):
            self.start()
            started.append(self.upload["UploadId"])
        s3.abort_multipart_upload(**self.upload)
        self.refused("NoSuchUpload", self.part, 1, SMALL)
        self.refused("NoSuchUpload", s3.list_parts, Bucket=BUCKET, Key="another", UploadId=started[0])
        self.refused("NoSuchUpload", s3.list_parts, **self.object, UploadId="nonsense")
        pages = s3.get_paginator("list_multipart_uploads").paginate(Bucket=BUCKET, Prefix=self.id(), MaxUploads=1)
        self.assertEqual(started[:2], [u["UploadId"] for page in pages for u in page["Uploads"]])


unittest.main()
