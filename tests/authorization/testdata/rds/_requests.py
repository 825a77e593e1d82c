"""Requests and resources that the RDS scenarios share."""

from scenario import ACCOUNT, REGION, setup

LOGIN = {"MasterUsername": "owner", "MasterUserPassword": "scenario-only"}
INSTANCE = {"Engine": "postgres", "DBInstanceClass": "db.t3.micro", "AllocatedStorage": 20, **LOGIN}
CLUSTER = {"Engine": "aurora-postgresql", **LOGIN}
MEMBER = {"Engine": "aurora-postgresql", "DBInstanceClass": "db.t3.medium"}


def arn(resource):
    return f"arn:aws:rds:{REGION}:{ACCOUNT}:{resource}"


def tags(**pairs):
    return [{"Key": key, "Value": value} for key, value in pairs.items()]


def default_version(engine):
    return setup("rds").describe_db_engine_versions(Engine=engine, DefaultOnly=True)["DBEngineVersions"][0]


def create_instance(name, **settings):
    return setup("rds").create_db_instance(DBInstanceIdentifier=name, **INSTANCE | settings)["DBInstance"]
