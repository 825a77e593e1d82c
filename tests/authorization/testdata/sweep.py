"""Calls many operations of a service with one set of members."""

from pathlib import Path

from botocore import xform_name
from botocore.exceptions import ClientError

_SERVED = Path(__file__).resolve().parents[3] / "foundation/aws/apigen/served"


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
    lines = (_SERVED / f"{model.service_name}.txt").read_text().splitlines()
    names = [name for line in lines for name in line.partition("#")[0].split()]
    for name in filter(only, names):
        arguments = {}
        if shape := model.operation_model(name).input_shape:
            arguments = _placeholder(shape) | {key: members[key] for key in shape.members if key in members}
        try:
            getattr(client, xform_name(name))(**arguments)
        except ClientError:
            if not may_fail:
                raise
