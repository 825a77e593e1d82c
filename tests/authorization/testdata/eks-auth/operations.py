"""The exchange of a pod's token, on a tagged cluster."""

from scenario import ACCOUNT, REGION, check, stub

cluster = {"ResourceARN": f"arn:aws:eks:{REGION}:{ACCOUNT}:cluster/main", "Tags": [{"Key": "env", "Value": "prod"}]}
with stub("GetResources", {"ResourceTagMappingList": [cluster]}):
    check("eks-auth").assume_role_for_pod_identity(clusterName="main", token="a.b.c")
