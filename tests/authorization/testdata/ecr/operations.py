from scenario import run, setup
from shorthand import sweep

created = setup("ecr").create_repository(repositoryName="app", tags=[{"Key": "env", "Value": "prod"}])

ecr = run("ecr")
digest = "sha256:" + "0" * 64
members = {
    "repositoryName": "app",
    "repositoryNames": ["app"],
    "resourceArn": created["repository"]["repositoryArn"],
    "tags": [{"Key": "team", "Value": "blue"}],
    "tagKeys": ["team"],
    "uploadId": "11111111-2222-3333-4444-555555555555",
    "layerDigest": digest,
    "layerDigests": [digest],
    "replicationConfiguration": {"rules": []},
}
sweep(ecr, members, lambda name: name != "DeleteRepository", may_fail=True)
ecr.describe_repositories()
ecr.delete_repository(repositoryName="app")
