"""Short forms for calling many operations with the same members, and for policy statements."""

import pathlib

from botocore import xform_name
from botocore.exceptions import ClientError


def served(model):
    """Returns the names of the served operations of an API model."""
    lines = pathlib.Path(f"../../foundation/aws/apigen/served/{model}.txt").read_text().splitlines()
    return [name for line in lines for name in line.partition("#")[0].split()]


def call_each(client, operations, **members):
    """Calls each operation with those of the members that its input has."""
    for operation in operations:
        shape = client.meta.service_model.operation_model(operation).input_shape
        arguments = {name: value for name, value in members.items() if shape and name in shape.members}
        getattr(client, xform_name(operation))(**arguments)


def _placeholder(shape):
    match shape.type_name:
        case "structure":
            return {name: _placeholder(shape.members[name]) for name in shape.required_members}
        case "list":
            return [_placeholder(shape.member)]
        case "map":
            return {}
        case "boolean":
            return False
        case "integer" | "long":
            return shape.metadata.get("min", 1)
        case "string" if shape.enum:
            return shape.enum[0]
    return "x" * max(shape.metadata.get("min", 1), 1)


def sweep(client, members, only=lambda name: True, may_fail=False):
    """Calls each served operation that only selects, with those of the members that it has.

    Other required members get placeholders. may_fail is for handlers that run in the gateway, which check cannot stop.
    """
    model = client.meta.service_model
    for name in filter(only, served(model.service_name)):
        arguments = {}
        if shape := model.operation_model(name).input_shape:
            arguments = _placeholder(shape) | {key: members[key] for key in shape.members if key in members}
        try:
            getattr(client, xform_name(name))(**arguments)
        except ClientError:
            if not may_fail:
                raise


def allow(action, resource="*", condition=None):
    statement = {"Effect": "Allow", "Action": action, "Resource": resource}
    return statement | {"Condition": condition} if condition else statement


def deny(action, resource="*", condition=None):
    return allow(action, resource, condition) | {"Effect": "Deny"}
