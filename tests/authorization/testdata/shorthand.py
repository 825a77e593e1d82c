"""Short forms for calling many operations with the same members, and for policy statements."""

import pathlib

from botocore import xform_name


def served(model):
    """Returns the names of the served operations of an API model."""
    lines = pathlib.Path(f"../../foundation/aws/apigen/served/{model}.txt").read_text().splitlines()
    return [name for line in lines if not line.startswith("#") for name in line.split()]


def call_each(client, operations, **members):
    """Calls each operation with those of the members that its input has."""
    for operation in operations:
        shape = client.meta.service_model.operation_model(operation).input_shape
        arguments = {name: value for name, value in members.items() if shape and name in shape.members}
        getattr(client, xform_name(operation))(**arguments)


def allow(action, resource="*", condition=None):
    statement = {"Effect": "Allow", "Action": action, "Resource": resource}
    return statement | {"Condition": condition} if condition else statement


def deny(action, resource="*", condition=None):
    return allow(action, resource, condition) | {"Effect": "Deny"}
