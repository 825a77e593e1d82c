"""A small web application for AWS: it stores notes in S3 and lists them in PostgreSQL.

It has no settings for endpoints, certificates or credentials. NOTES_BUCKET names the bucket, NOTES_DB_HOST the
database, and NOTES_DB_SECRET the secret with the database's login.
"""

import json
import os
import signal
import sys
import uuid
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
from pg8000.native import Connection

PORT = 8080
MAX_NOTE_BYTES = 1 << 20
LINK_SECONDS = 900

s3 = boto3.client("s3")
secrets = boto3.client("secretsmanager")
bucket = os.environ["NOTES_BUCKET"]


def connect() -> Connection:
    """Connect to the database. The secret is read each time, because RDS rotates the password."""
    login = json.loads(secrets.get_secret_value(SecretId=os.environ["NOTES_DB_SECRET"])["SecretString"])
    return Connection(
        host=os.environ["NOTES_DB_HOST"],
        database="notes",
        user=login["username"],
        password=login["password"],
        ssl_context=True,
        timeout=10,
    )


def describe(key: str) -> dict[str, str]:
    """Return a note's key and a temporary link to its text."""
    link = s3.generate_presigned_url("get_object", Params={"Bucket": bucket, "Key": key}, ExpiresIn=LINK_SECONDS)
    return {"key": key, "link": link}


def add_note(text: bytes) -> dict[str, str]:
    key = f"notes/{uuid.uuid4()}.txt"
    s3.put_object(Bucket=bucket, Key=key, Body=text, ContentType="text/plain; charset=utf-8")
    with connect() as db:
        db.run("INSERT INTO notes (key) VALUES (:key)", key=key)
    return describe(key)


def latest_notes() -> list[dict[str, str]]:
    with connect() as db:
        rows = db.run("SELECT key FROM notes ORDER BY created DESC LIMIT 100")
    return [describe(key) for (key,) in rows]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        if self.path == "/health":
            self.respond(HTTPStatus.OK, {"status": "ok"})
        elif self.path == "/":
            self.respond(HTTPStatus.OK, latest_notes())
        else:
            self.send_error(HTTPStatus.NOT_FOUND)

    def do_POST(self) -> None:
        length = self.headers.get("Content-Length", "")
        if self.path != "/":
            self.send_error(HTTPStatus.NOT_FOUND)
        elif not length.isdecimal():
            self.send_error(HTTPStatus.LENGTH_REQUIRED)
        elif int(length) > MAX_NOTE_BYTES:
            self.send_error(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, f"A note has at most {MAX_NOTE_BYTES} bytes")
        else:
            self.respond(HTTPStatus.CREATED, add_note(self.rfile.read(int(length))))

    def respond(self, status: HTTPStatus, value: object) -> None:
        body = json.dumps(value, indent=2).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def main() -> None:
    # The first process of a container ignores signals that it does not handle.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with connect() as db:
        db.run("SELECT pg_advisory_lock(1)")  # several copies may start together
        db.run("CREATE TABLE IF NOT EXISTS notes (key text PRIMARY KEY, created timestamptz DEFAULT now())")
    ThreadingHTTPServer(("", PORT), Handler).serve_forever()


if __name__ == "__main__":
    main()
