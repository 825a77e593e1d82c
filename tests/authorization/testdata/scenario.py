"""Clients and helpers for the scenarios of the authorization tests.

Three functions return a boto3 client that acts as the administrator of the scenario's account:

    setup("sqs")  runs calls and records nothing
    run("sqs")    runs calls and records their decisions
    check("sqs")  records the decisions and stops before the handler, so nothing changes

Standard output carries requests to the test, so print to standard error.
"""

import contextlib
import functools
import itertools
import json
import os
import sys
import time

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

ACCOUNT = os.environ["SCENARIO_ACCOUNT"]
REGION = os.environ["AWS_DEFAULT_REGION"]
IMAGE = os.environ["SCENARIO_IMAGE"]  # a public image
MODEL = "acme.tiny"  # a foundation model

_STOPPED = 418  # the status of a call that was allowed and stopped
_numbers = itertools.count(1)
_stopped = []


def _ask(command, **arguments):
    print(json.dumps({"command": command, **arguments}, default=str), flush=True)
    return json.loads(sys.stdin.readline())


def _accept_stop(http_response, model, **_):
    if http_response.status_code == _STOPPED:
        http_response.status_code = 200
        _stopped.append(model.name)


def client(service, mode="setup", **options):
    """Returns a client. options are those of boto3.client, such as other credentials."""
    config = Config(user_agent=f"scenario/{mode}", retries={"total_max_attempts": 1}, inject_host_prefix=False)
    created = boto3.client(service, config=config, **options)
    created.meta.events.register("after-call", _accept_stop)
    return created


setup = functools.cache(functools.partial(client, mode="setup"))
run = functools.cache(functools.partial(client, mode="run"))
check = functools.cache(functools.partial(client, mode="check"))


def mask(value, name):
    """Records a random value as <name>, and returns it. UUIDs and long hexadecimal IDs are masked anyway."""
    _ask("mask", value=value, name=name)
    return value


def volatile(key):
    """Leaves the values of a condition key out of the record."""
    _ask("volatile", name=key)


@contextlib.contextmanager
def stub(operation, output):
    """Answers the gateway's own lookups with an output, as its Go type has it in JSON."""
    _ask("stub", name=operation, output=output)
    yield
    _ask("stub", name=operation)


def other_account():
    """Creates an account, and returns its ID and its credentials for client()."""
    key = _ask("account")
    return key["Account"], {"aws_access_key_id": key["AccessKeyID"], "aws_secret_access_key": key["Secret"]}


def ignored():
    """Returns the account's report of "spinifex ignored"."""
    return _ask("ignored", value=ACCOUNT)


def wait(condition):
    """Returns the first true result of condition."""
    deadline = time.monotonic() + 120
    while not (result := condition()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.05)
    return result


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def role(name, service):
    """Creates a role that a service principal may assume, and returns its ARN."""
    trust = policy({"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"})
    return setup("iam").create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]


def user(*statements, name=None, tags=None):
    """Creates a user with a policy, and returns its credentials for client()."""
    iam = setup("iam")
    name = name or f"user{next(_numbers)}"
    iam.create_user(UserName=name, Tags=[{"Key": key, "Value": value} for key, value in (tags or {}).items()])
    if statements:
        arn = iam.create_policy(PolicyName=name, PolicyDocument=policy(*statements))["Policy"]["Arn"]
        iam.attach_user_policy(UserName=name, PolicyArn=arn)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return {"aws_access_key_id": key["AccessKeyId"], "aws_secret_access_key": key["SecretAccessKey"]}


def under(service, *statements, **options):
    """Returns the client of a new user() for allowed and denied. Its calls stop before the handler, unrecorded."""
    return client(service, "try", **user(*statements, **options))


def allowed(method, **arguments):
    _stopped.clear()
    method(**arguments)
    assert _stopped, f"{method.__name__} was not stopped before its handler"


def denied(method, **arguments):
    try:
        method(**arguments)
    except ClientError as error:
        code = error.response["Error"]["Code"]
        if code in ("AccessDenied", "AccessDeniedException", "UnauthorizedOperation", "AuthorizationError", "403"):
            return
        raise
    raise AssertionError(f"{method.__name__} was allowed: {arguments}")
