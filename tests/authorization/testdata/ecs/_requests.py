"""Requests that the ECS scenarios share."""

from scenario import ACCOUNT, REGION

CONTAINERS = {"containerDefinitions": [{"name": "main", "image": "app", "memory": 64}]}


def arn(resource):
    return f"arn:aws:ecs:{REGION}:{ACCOUNT}:{resource}"
