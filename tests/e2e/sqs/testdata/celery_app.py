"""Runs tasks on a Celery worker whose broker is SQS at AWS_ENDPOINT_URL. Results are files in RESULTS."""

import os
import subprocess
import sys
from urllib.parse import urlparse

import boto3
from celery import Celery

endpoint = urlparse(os.environ["AWS_ENDPOINT_URL"])
app = Celery("celery_app", broker=f"sqs://{endpoint.netloc}", backend="file://" + os.environ["RESULTS"])
app.conf.broker_transport_options = {"region": "us-east-1", "is_secure": False, "wait_time_seconds": 2}


@app.task(name="add")
def add(a, b):
    return a + b


@app.task(name="flaky", bind=True, acks_late=True)
def flaky(self):
    if self.request.retries < 2:
        raise self.retry(countdown=1)
    return self.request.retries


if __name__ == "__main__":
    options = ["--concurrency=2", "--without-mingle", "--without-gossip", "--loglevel=warning"]
    worker = subprocess.Popen([sys.executable, "-m", "celery", "-A", "celery_app", "worker", *options])
    try:
        sums = [add.delay(i, i) for i in range(20)]
        retried = flaky.delay()
        assert [result.get(timeout=120) for result in sums] == [2 * i for i in range(20)]
        assert retried.get(timeout=120) == 2
    finally:
        worker.terminate()
        worker.wait()

    sqs = boto3.resource("sqs", endpoint_url=endpoint.geturl(), region_name="us-east-1")
    left = sqs.get_queue_by_name(QueueName="celery").attributes
    assert left["ApproximateNumberOfMessages"] == left["ApproximateNumberOfMessagesNotVisible"] == "0", left
