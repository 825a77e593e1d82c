"""Every operation. No cluster becomes active here, so stubs stand for its resources."""

import hashlib
import uuid

from scenario import ACCOUNT, REGION, check, mask, role, setup, stub

eks = check("eks")
NEW = {"tags": {"team": "web"}}
ROLE = role("worker", "eks.amazonaws.com")
CLUSTER = {"clusterName": "main"}
POLICY = "arn:aws:eks::aws:cluster-access-policy/AmazonEKSViewPolicy"
PREFIX = f"arn:aws:eks:{REGION}:{ACCOUNT}:"
ASSOCIATION = PREFIX + "podidentityassociation/main/a-1"


def arn(kind, name, path=None):
    digest = hashlib.sha256(f"{ACCOUNT}\n{kind}\nmain\n{name}".encode()).digest()
    return f"{PREFIX}{kind}/main/{path or name}/{uuid.UUID(bytes=digest[:16])}"


def call(operations, **arguments):
    for operation in operations.split():
        getattr(eks, operation)(**arguments)


def clusters():
    mask(setup("eks").describe_cluster_versions(defaultOnly=True)["clusterVersions"][0]["clusterVersion"], "default")
    key = setup("kms").create_key()["KeyMetadata"]["Arn"]
    setup("kms").create_alias(AliasName="alias/secrets", TargetKeyId=key)
    settings = {
        "name": "main",
        "resourcesVpcConfig": {"endpointPublicAccess": False, "endpointPrivateAccess": True},
        "accessConfig": {"authenticationMode": "API"},
        "upgradePolicy": {"supportType": "STANDARD"},
        "deletionProtection": True,
        "logging": {"clusterLogging": [{"types": ["api", "audit"], "enabled": True}, {"types": ["api"]}]},
        "zonalShiftConfig": {"enabled": True},
        "controlPlaneScalingConfig": {"tier": "tier-xl"},
        "computeConfig": {"enabled": False},
        "storageConfig": {"blockStorage": {"enabled": False}},
        "kubernetesNetworkConfig": {"elasticLoadBalancing": {"enabled": False}},
    }
    eks.update_cluster_config(**settings)
    settings["accessConfig"]["bootstrapClusterCreatorAdminPermissions"] = False
    settings["encryptionConfig"] = [{"provider": {"keyArn": key}}]
    eks.create_cluster(**settings, **NEW, roleArn=ROLE, version="1.20", bootstrapSelfManagedAddons=False)
    eks.create_cluster(name="new", roleArn=ROLE, resourcesVpcConfig={})
    eks.update_cluster_version(name="main", version="1.20")
    eks.associate_encryption_config(**CLUSTER, encryptionConfig=[{"provider": {"keyArn": "alias/secrets"}}])
    call("describe_cluster delete_cluster", name="main")
    call("list_clusters describe_cluster_versions list_access_policies describe_addon_versions")
    call("list_insights list_nodegroups list_fargate_profiles list_access_entries list_addons", **CLUSTER)
    call("list_pod_identity_associations list_identity_provider_configs", **CLUSTER)
    eks.describe_insight(**CLUSTER, id="1")
    for part in ({}, {"nodegroupName": "pool"}, {"addonName": "coredns"}):
        eks.list_updates(name="main", **part)
        eks.describe_update(name="main", updateId="1", **part)


def nodes():
    group = {**CLUSTER, "nodegroupName": "pool"}
    eks.create_nodegroup(**group, **NEW, subnets=["subnet-1"], nodeRole=ROLE, version="1.20")
    eks.update_nodegroup_version(**group, version="1.20")
    call("describe_nodegroup update_nodegroup_config delete_nodegroup", **group)
    profile = {**CLUSTER, "fargateProfileName": "pods"}
    eks.create_fargate_profile(**profile, **NEW, podExecutionRoleArn=ROLE)
    call("describe_fargate_profile delete_fargate_profile", **profile)


def access():
    entry = {**CLUSTER, "principalArn": ROLE}
    identity = {"username": "new", "kubernetesGroups": ["editors"]}
    for more in ({}, {"type": "EC2_LINUX"}, identity | NEW):
        eks.create_access_entry(**entry, **more)
    eks.update_access_entry(**entry, **identity)
    eks.update_access_entry(**entry, kubernetesGroups=[])
    call("describe_access_entry update_access_entry delete_access_entry list_associated_access_policies", **entry)
    eks.associate_access_policy(**entry, policyArn=POLICY, accessScope={"type": "namespace", "namespaces": ["a", "b"]})
    eks.disassociate_access_policy(**entry, policyArn=POLICY)
    oidc = {"identityProviderConfigName": "sso", "issuerUrl": "https://sso.example", "clientId": "kubectl"}
    eks.associate_identity_provider_config(**CLUSTER, **NEW, oidc=oidc)
    provider = {**CLUSTER, "identityProviderConfig": {"type": "oidc", "name": "sso"}}
    call("describe_identity_provider_config disassociate_identity_provider_config", **provider)


def workloads():
    addon = {**CLUSTER, "addonName": "coredns"}
    identity = {"serviceAccount": "dns", "roleArn": ROLE}
    roles = {"serviceAccountRoleArn": ROLE, "podIdentityAssociations": [identity]}
    eks.create_addon(**addon, **roles, **NEW)
    eks.update_addon(**addon, **roles)
    call("describe_addon update_addon delete_addon", **addon)
    eks.describe_addon_configuration(addonName="coredns", addonVersion="v1")
    eks.create_pod_identity_association(**CLUSTER, **identity, **NEW, namespace="a")
    eks.update_pod_identity_association(**CLUSTER, associationId="a-1", roleArn=ROLE)
    call("describe_pod_identity_association delete_pod_identity_association", **CLUSTER, associationId="a-1")


resources = [
    PREFIX + "cluster/main",
    ASSOCIATION,
    arn("nodegroup", "pool"),
    arn("fargateprofile", "pods"),
    arn("addon", "coredns"),
    arn("identityproviderconfig", "sso", "oidc/sso"),
    arn("access-entry", ROLE, f"role/{ACCOUNT}/worker"),
]
tagged = [{"ResourceARN": resource, "Tags": [{"Key": "env", "Value": "prod"}]} for resource in resources]
stored = {"Type": "STANDARD", "Username": "old", "KubernetesGroups": ["viewers"]}
grant = {"PolicyArn": POLICY, "AccessScope": {"Type": "namespace", "Namespaces": ["old"]}}
with (
    stub("GetResources", {"ResourceTagMappingList": tagged}),
    stub("ListAccessEntries", {"AccessEntries": [ROLE]}),
    stub("DescribeAccessEntry", {"AccessEntry": stored}),
    stub("ListAssociatedAccessPolicies", {"AssociatedAccessPolicies": [grant]}),
):
    clusters()
    nodes()
    access()
    workloads()
    for resource in resources:
        eks.tag_resource(resourceArn=resource, **NEW)
        eks.untag_resource(resourceArn=resource, tagKeys=["env"])
        eks.list_tags_for_resource(resourceArn=resource)
