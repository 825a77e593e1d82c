"""Creates and changes the resources of the services that fill.py does not cover itself.

The cloud runs no machines, so databases, balancers, clusters and services have records but nothing behind them.
A release's data is opened years later: create nothing here that expires.
"""
import gzip
import hashlib
import json
import random
import subprocess
import tempfile
import time

from clients import client, until

ACCOUNT = "000000000001"
TAGS = [{"Key": "Team", "Value": "red blue"}]
LOWER_TAGS = [{"key": "Team", "value": "red blue"}]
TAG_MAP = {"Team": "red blue"}
SCALED = {"ServiceNamespace": "ecs", "ResourceId": "service/apps/web", "ScalableDimension": "ecs:service:DesiredCount"}
MODEL = "acme.tiny"  # added by the operator, like the image "base"


def noise(size):
    """Returns bytes that do not compress and are the same in every run."""
    return random.Random(size).randbytes(size)


def policy(action, **more):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": action, **more}]})


def role(name, service):
    trust = policy(["sts:AssumeRole", "sts:TagSession"], Principal={"Service": f"{service}.amazonaws.com"})
    return client("iam").create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]


def ec2_tags(kind):
    return [{"ResourceType": kind, "Tags": TAGS}]


def default_network():
    """Returns the default VPC and two of its subnets."""
    subnets = client("ec2").describe_subnets(Filters=[{"Name": "default-for-az", "Values": ["true"]}])["Subnets"]
    return subnets[0]["VpcId"], [subnet["SubnetId"] for subnet in subnets[:2]]


def storage():
    c = client("ec2")
    c.create_key_pair(KeyName="laptop", KeyType="ed25519", TagSpecifications=ec2_tags("key-pair"))
    volume = c.create_volume(AvailabilityZone="us-east-1a", Size=1, TagSpecifications=ec2_tags("volume"))["VolumeId"]
    until("the volume exists", lambda: c.describe_volumes(VolumeIds=[volume])["Volumes"][0]["State"] == "available")
    snapshot = c.create_snapshot(VolumeId=volume, Description="empty", TagSpecifications=ec2_tags("snapshot"))
    snapshot = snapshot["SnapshotId"]
    until("the snapshot is complete",
          lambda: c.describe_snapshots(SnapshotIds=[snapshot])["Snapshots"][0]["State"] == "completed")
    c.modify_snapshot_attribute(SnapshotId=snapshot, CreateVolumePermission={"Add": [{"UserId": "000000000009"}]})
    c.create_volume(AvailabilityZone="us-east-1b", SnapshotId=snapshot, Size=2, VolumeType="gp3")
    base = c.describe_images(Owners=["self"])["Images"][0]["ImageId"]
    image = c.copy_image(SourceImageId=base, SourceRegion="us-east-1", Name="copy")["ImageId"]
    c.create_tags(Resources=[image], Tags=TAGS)
    data = {"ImageId": image, "InstanceType": "t3.micro", "KeyName": "laptop", "UserData": "IyEvYmluL3NoCg=="}
    c.create_launch_template(LaunchTemplateName="web", LaunchTemplateData=data,
                             TagSpecifications=ec2_tags("launch-template"))
    c.create_launch_template_version(LaunchTemplateName="web", SourceVersion="1",
                                     LaunchTemplateData={"InstanceType": "t3.small"})
    c.run_instances(MinCount=1, MaxCount=1, LaunchTemplate={"LaunchTemplateName": "web"},
                    IamInstanceProfile={"Name": "Deploy"}, TagSpecifications=ec2_tags("instance"))
    subnet = c.describe_subnets(SubnetIds=default_network()[1][:1])["Subnets"][0]
    c.create_subnet_cidr_reservation(SubnetId=subnet["SubnetId"], ReservationType="explicit",
                                     Cidr=subnet["CidrBlock"].replace(".0/20", ".240/28"),
                                     TagSpecifications=ec2_tags("subnet-cidr-reservation"))


def placement():
    c = client("ec2")
    c.create_placement_group(GroupName="apart", Strategy="spread", TagSpecifications=ec2_tags("placement-group"))
    c.create_capacity_reservation(InstanceType="t3.nano", InstancePlatform="Linux/UNIX", InstanceCount=1,
                                  AvailabilityZone="us-east-1a", InstanceMatchCriteria="targeted",
                                  TagSpecifications=ec2_tags("capacity-reservation"))
    until("the reservation is active",
          lambda: c.describe_capacity_reservations()["CapacityReservations"][0]["State"] == "active")
    image = c.describe_images(Filters=[{"Name": "name", "Values": ["copy"]}])["Images"][0]["ImageId"]
    specification = {"ImageId": image, "InstanceType": "t3.nano", "Placement": {"GroupName": "apart"}}
    c.request_spot_instances(LaunchSpecification=specification, TagSpecifications=ec2_tags("spot-instances-request"))


def buckets():
    c = client("s3")
    c.create_bucket(Bucket="plain")
    c.put_bucket_tagging(Bucket="plain", Tagging={"TagSet": TAGS})
    c.put_bucket_policy(Bucket="plain", Policy=policy(
        "s3:GetObject", Principal={"AWS": f"arn:aws:iam::{ACCOUNT}:root"}, Resource="arn:aws:s3:::plain/*"))
    c.put_bucket_cors(Bucket="plain", CORSConfiguration={
        "CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["https://full.test"], "MaxAgeSeconds": 60}]})
    c.put_bucket_lifecycle_configuration(Bucket="plain", LifecycleConfiguration={
        "Rules": [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]})
    c.put_object(Bucket="plain", Key="empty", Body=b"")
    c.put_object(Bucket="plain", Key="dir/Straße <&>+.txt", Body=b"small\n", ContentType="text/plain",
                 CacheControl="no-cache", Metadata={"origin": "fixture"}, Tagging="Team=red")
    c.put_object(Bucket="plain", Key="noise", Body=noise(70_000), ChecksumAlgorithm="SHA256")
    c.copy_object(Bucket="plain", Key="copy", CopySource="plain/noise")
    upload("plain", "unfinished", [noise(20_000)], complete=False)

    c.create_bucket(Bucket="versions")
    client("resourcegroupstaggingapi").tag_resources(ResourceARNList=["arn:aws:s3:::versions"], Tags=TAG_MAP)
    c.put_object(Bucket="versions", Key="page", Body=b"before versioning")
    c.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    for key, size in ("page", 10), ("page", 9_000), ("deleted", 11):
        c.put_object(Bucket="versions", Key=key, Body=noise(size))
    c.delete_object(Bucket="versions", Key="deleted")

    c.create_bucket(Bucket="index")  # long keys split the index into several pages
    for n in range(18):
        c.put_object(Bucket="index", Key=f"{n:02}/" + "k" * 1000, Body=str(n).encode())


def multipart_object(small):
    """Every part but the last has at least 5 MiB, which do not compress once they are encrypted."""
    parts = [noise(251) * 600 + noise(3_000)] if small else [noise(251) * 21_000, noise(3_000)]
    upload("plain", "multipart", parts, complete=True)


def upload(bucket, key, bodies, complete):
    c = client("s3")
    target = {"Bucket": bucket, "Key": key}
    target["UploadId"] = c.create_multipart_upload(**target)["UploadId"]
    parts = [{"PartNumber": n, "ETag": c.upload_part(PartNumber=n, Body=body, **target)["ETag"]}
             for n, body in enumerate(bodies, 1)]
    if complete:
        c.complete_multipart_upload(MultipartUpload={"Parts": parts}, **target)


def push_blob(media_type, data):
    c = client("ecr")
    target = {"repositoryName": "team/app"}
    target["uploadId"] = c.initiate_layer_upload(**target)["uploadId"]
    c.upload_layer_part(partFirstByte=0, partLastByte=len(data) - 1, layerPartBlob=data, **target)
    digest = "sha256:" + hashlib.sha256(data).hexdigest()
    c.complete_layer_upload(layerDigests=[digest], **target)
    return {"mediaType": media_type, "digest": digest, "size": len(data)}


def push_image(tag, size):
    manifest = {
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": push_blob("application/vnd.oci.image.config.v1+json", json.dumps({"author": tag}).encode()),
        "layers": [push_blob("application/vnd.oci.image.layer.v1.tar+gzip", gzip.compress(noise(size), mtime=0))],
    }
    client("ecr").put_image(repositoryName="team/app", imageTag=tag, imageManifest=json.dumps(manifest))


def registry():
    c = client("ecr")
    c.create_repository(repositoryName="team/app", tags=TAGS)
    c.set_repository_policy(repositoryName="team/app", policyText=policy(
        "ecr:BatchGetImage", Principal={"AWS": f"arn:aws:iam::{ACCOUNT}:root"}))
    selection = {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 10}
    rules = [{"rulePriority": 1, "selection": selection, "action": {"type": "expire"}}]
    c.put_lifecycle_policy(repositoryName="team/app", lifecyclePolicyText=json.dumps({"rules": rules}))
    push_image("v1", 100)
    push_image("v2", 20_000)


def put_events(stream, messages):
    now = int(time.time() * 1000)
    events = [{"timestamp": now + n, "message": message} for n, message in enumerate(messages)]
    client("logs").put_log_events(logGroupName="/app/web", logStreamName=stream, logEvents=events)


def logs():
    c = client("logs")
    c.create_log_group(logGroupName="/app/web", tags=TAG_MAP)
    c.create_log_group(logGroupName="/aws/route53/queries")
    c.put_retention_policy(logGroupName="/aws/route53/queries", retentionInDays=7)
    for stream in "inline", "blob":
        c.create_log_stream(logGroupName="/app/web", logStreamName=stream)
    put_events("inline", ["started", '{"level": "warn", "text": "Straße"}'])
    put_events("blob", [noise(size).hex() for size in range(200, 220)])  # too large to stay in the index


def keys():
    """The secret and the parameter are readable only with the key's material."""
    c = client("kms")
    key_tags = [{"TagKey": "Team", "TagValue": "red blue"}]
    key = c.create_key(Description="for secrets", Tags=key_tags)["KeyMetadata"]["Arn"]
    c.create_alias(AliasName="alias/app", TargetKeyId=key)
    client("secretsmanager").create_secret(Name="keyed", SecretString="first", KmsKeyId="alias/app")
    client("ssm").put_parameter(Name="/keyed", Type="SecureString", Value="second", KeyId="alias/app")
    bob = client("iam").get_user(UserName="bob")["User"]["Arn"]
    c.create_grant(KeyId=key, Name="reader", GranteePrincipal=bob, RetiringPrincipal=bob, Operations=["Decrypt"],
                   Constraints={"EncryptionContextSubset": {"app": "web"}})
    c.create_key(CustomerMasterKeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")
    c.disable_key(KeyId=c.create_key()["KeyMetadata"]["Arn"])


def protected_bucket():
    """Creates a website whose object is under a legal hold and encrypted with a KMS key."""
    c = client("s3")
    c.create_bucket(Bucket="protected")
    c.put_bucket_versioning(Bucket="protected", VersioningConfiguration={"Status": "Enabled"})
    c.put_object_lock_configuration(Bucket="protected", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    c.put_bucket_website(Bucket="protected", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    c.put_object(Bucket="protected", Key="index.html", Body=noise(9_001), ObjectLockLegalHoldStatus="ON",
                 ServerSideEncryption="aws:kms", SSEKMSKeyId="alias/app")


def change_keys():
    c = client("kms")
    if not any(alias["AliasName"] == "alias/app" for alias in c.list_aliases()["Aliases"]):
        return  # the data of a release without KMS
    assert client("secretsmanager").get_secret_value(SecretId="keyed")["SecretString"] == "first"
    client("secretsmanager").put_secret_value(SecretId="keyed", SecretString="later")
    c.delete_alias(AliasName="alias/app")


def secrets():
    c = client("secretsmanager")
    c.create_secret(Name="app/password", Description="two versions", SecretString="first ü", Tags=TAGS)
    c.put_secret_value(SecretId="app/password", SecretString="second")
    c.put_resource_policy(SecretId="app/password", ResourcePolicy=policy(
        "secretsmanager:GetSecretValue", Principal={"AWS": f"arn:aws:iam::{ACCOUNT}:root"}, Resource="*"))
    c.create_secret(Name="binary", SecretBinary=noise(64))
    key = client("iam").create_access_key(UserName="bob")["AccessKey"]
    c.create_secret(Name="bob", SecretString=json.dumps(
        {"aws_access_key_id": key["AccessKeyId"], "aws_secret_access_key": key["SecretAccessKey"]}))


def parameters():
    c = client("ssm")
    c.put_parameter(Name="/app/colour", Type="String", Value="red", Description="two versions", Tags=TAGS)
    c.put_parameter(Name="/app/colour", Type="String", Value="blue", Overwrite=True)
    c.label_parameter_version(Name="/app/colour", ParameterVersion=1, Labels=["stable"])
    c.put_parameter(Name="/app/hosts", Type="StringList", Value="a,b")
    c.put_parameter(Name="/app/token", Type="SecureString", Value="sealed ü")


def certificate():
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert "
                       "-days 36500 -subj /CN=www.full.test -addext subjectAltName=DNS:www.full.test".split(),
                       cwd=directory, check=True, capture_output=True)
        with open(f"{directory}/cert", "rb") as cert, open(f"{directory}/key", "rb") as key:
            imported = client("acm").import_certificate(Certificate=cert.read(), PrivateKey=key.read(), Tags=TAGS)
    return imported["CertificateArn"]


def balancers():
    c = client("elbv2")
    vpc, subnets = default_network()
    for kind, protocol, listener in (
            ("application", "HTTP", {"Protocol": "HTTPS", "Certificates": [{"CertificateArn": certificate()}]}),
            ("network", "TCP", {"Protocol": "TCP"})):
        group = c.create_target_group(Name=kind, Protocol=protocol, Port=80, VpcId=vpc, TargetType="ip", Tags=TAGS)
        group = group["TargetGroups"][0]["TargetGroupArn"]
        c.modify_target_group_attributes(
            TargetGroupArn=group, Attributes=[{"Key": "deregistration_delay.timeout_seconds", "Value": "30"}])
        c.register_targets(TargetGroupArn=group, Targets=[{"Id": "172.31.0.100"}])
        balancer = c.create_load_balancer(Name=kind, Type=kind, Scheme="internal", Subnets=subnets, Tags=TAGS)
        forward = [{"Type": "forward", "TargetGroupArn": group}]
        created = c.create_listener(LoadBalancerArn=balancer["LoadBalancers"][0]["LoadBalancerArn"], Port=443,
                                    DefaultActions=forward, Tags=TAGS, **listener)
        if kind == "application":
            c.create_rule(ListenerArn=created["Listeners"][0]["ListenerArn"], Priority=10, Actions=forward, Tags=TAGS,
                          Conditions=[{"Field": "path-pattern", "Values": ["/api/*"]}])


def discovery():
    c = client("servicediscovery")

    def finished(started):
        def operation():
            return c.get_operation(OperationId=started["OperationId"])["Operation"]

        until("Cloud Map's operation succeeds", lambda: operation()["Status"] == "SUCCESS")
        return operation()["Targets"]

    namespace = finished(c.create_private_dns_namespace(Name="apps.test", Vpc=default_network()[0], Tags=TAGS))
    service = c.create_service(Name="api", NamespaceId=namespace["NAMESPACE"], Tags=TAGS,
                               DnsConfig={"DnsRecords": [{"Type": "A", "TTL": 10}]})["Service"]["Id"]
    finished(c.register_instance(ServiceId=service, InstanceId="one",
                                 Attributes={"AWS_INSTANCE_IPV4": "172.31.0.101", "stage": "blue"}))


def containers():
    c = client("ecs")
    c.put_account_setting_default(name="containerInsights", value="disabled")
    c.create_cluster(clusterName="apps", tags=LOWER_TAGS, capacityProviders=["FARGATE"])
    task_role = role("task", "ecs-tasks")
    for tag in "v1", "v2":
        container = {"name": "main", "image": f"registry.invalid/app:{tag}", "portMappings": [{"containerPort": 80}],
                     "environment": [{"name": "GREETING", "value": "<&> ü"}]}
        c.register_task_definition(family="web", networkMode="awsvpc", cpu="256", memory="512", tags=LOWER_TAGS,
                                   taskRoleArn=task_role, containerDefinitions=[container])
    c.deregister_task_definition(taskDefinition="web:1")
    network = {"awsvpcConfiguration": {"subnets": default_network()[1]}}
    c.create_service(cluster="apps", serviceName="web", taskDefinition="web:2", desiredCount=0, tags=LOWER_TAGS,
                     networkConfiguration=network)
    c.create_service(cluster="apps", serviceName="external", desiredCount=0, deploymentController={"type": "EXTERNAL"})
    c.create_task_set(cluster="apps", service="external", taskDefinition="web:2", networkConfiguration=network,
                      tags=LOWER_TAGS)

    scaling = client("application-autoscaling")
    scaling.register_scalable_target(MinCapacity=0, MaxCapacity=4, Tags=TAG_MAP, **SCALED)
    tracking = {"TargetValue": 60,
                "PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageCPUUtilization"}}
    scaling.put_scaling_policy(PolicyName="cpu", PolicyType="TargetTrackingScaling",
                               TargetTrackingScalingPolicyConfiguration=tracking, **SCALED)


def databases():
    c = client("rds")
    c.create_db_subnet_group(DBSubnetGroupName="data", DBSubnetGroupDescription="two zones", Tags=TAGS,
                             SubnetIds=default_network()[1])
    version = c.describe_db_engine_versions(Engine="postgres", DefaultOnly=True)["DBEngineVersions"][0]
    family = version["DBParameterGroupFamily"]
    tuned = [{"ParameterName": "work_mem", "ParameterValue": "8192", "ApplyMethod": "immediate"}]
    c.create_db_parameter_group(DBParameterGroupName="tuned", DBParameterGroupFamily=family, Description="tuned",
                                Tags=TAGS)
    c.modify_db_parameter_group(DBParameterGroupName="tuned", Parameters=tuned)
    c.create_db_cluster_parameter_group(
        DBClusterParameterGroupName="tuned", Description="tuned", Tags=TAGS,
        DBParameterGroupFamily=family.replace("postgres", "aurora-postgresql"))
    c.create_option_group(OptionGroupName="options", OptionGroupDescription="none", EngineName="postgres", Tags=TAGS,
                          MajorEngineVersion=version["EngineVersion"].split(".")[0])
    common = {"MasterUsername": "owner", "DBSubnetGroupName": "data", "Tags": TAGS}
    c.create_db_instance(DBInstanceIdentifier="orders", Engine="postgres", DBInstanceClass="db.t3.micro",
                         AllocatedStorage=20, DBParameterGroupName="tuned", ManageMasterUserPassword=True, **common)
    c.create_db_cluster(DBClusterIdentifier="ledger", Engine="aurora-postgresql", DBClusterParameterGroupName="tuned",
                        MasterUserPassword="nobodys-password", **common)


def kubernetes():
    c = client("eks")
    c.create_cluster(name="prod", roleArn=role("cluster", "eks"), tags=TAG_MAP,
                     resourcesVpcConfig={"subnetIds": default_network()[1]},
                     accessConfig={"authenticationMode": "API"})
    until("the control plane has its interfaces", lambda: client("ec2").describe_network_interfaces(
        Filters=[{"Name": "description", "Values": ["Amazon EKS prod"]}])["NetworkInterfaces"])


def models():
    c = client("bedrock")
    guardrail = c.create_guardrail(
        name="polite", blockedInputMessaging="No.", blockedOutputsMessaging="No.", tags=LOWER_TAGS,
        wordPolicyConfig={"wordsConfig": [{"text": "darn"}]},
        sensitiveInformationPolicyConfig={"piiEntitiesConfig": [{"type": "EMAIL", "action": "ANONYMIZE"}]})
    c.create_guardrail_version(guardrailIdentifier=guardrail["guardrailId"], description="first")
    model = c.get_foundation_model(modelIdentifier=MODEL)["modelDetails"]["modelArn"]
    c.create_inference_profile(inferenceProfileName="team", modelSource={"copyFrom": model}, tags=LOWER_TAGS)
    c.create_provisioned_model_throughput(provisionedModelName="reserved", modelId=MODEL, modelUnits=1, tags=LOWER_TAGS)
    writer = role("invocations", "bedrock")
    client("iam").put_role_policy(RoleName="invocations", PolicyName="logs",
                                  PolicyDocument=policy("logs:*", Resource="*"))
    c.put_model_invocation_logging_configuration(
        loggingConfig={"cloudWatchConfig": {"logGroupName": "/app/web", "roleArn": writer}})


def record_set(name, address, **routing):
    return {"Name": name, "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": address}], **routing}


def create_zone(name, record_sets, **options):
    c = client("route53")
    zone = c.create_hosted_zone(Name=name, CallerReference=name, **options)["HostedZone"]["Id"].rsplit("/")[-1]
    for batch in record_sets:
        changes = [{"Action": "CREATE", "ResourceRecordSet": entry} for entry in batch]
        c.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": changes})
    return zone


def zones():
    """Creates the zones whose records have version 2: journaled, private, signed, and routed by health or place."""
    c = client("route53")
    hosts = [record_set(f"host-{n}.large.test", f"192.0.2.{n}") for n in range(80)]
    create_zone("large.test", [hosts[:70], hosts[70:75], hosts[75:]])
    create_zone("private.test", [[record_set("db.private.test", "172.31.0.102")]],
                VPC={"VPCRegion": "us-east-1", "VPCId": default_network()[0]})

    servers = c.create_reusable_delegation_set(CallerReference="shared")["DelegationSet"]["Id"]
    signed = create_zone("signed.test", [[record_set("www.signed.test", "192.0.2.1")]], DelegationSetId=servers)
    c.create_key_signing_key(HostedZoneId=signed, Name="first", Status="ACTIVE", CallerReference="first",
                             KeyManagementServiceArn=f"arn:aws:kms:us-east-1:{ACCOUNT}:key/first")
    c.enable_hosted_zone_dnssec(HostedZoneId=signed)
    c.create_query_logging_config(
        HostedZoneId=signed,
        CloudWatchLogsLogGroupArn=f"arn:aws:logs:us-east-1:{ACCOUNT}:log-group:/aws/route53/queries")

    # A calculated check probes nothing.
    check = c.create_health_check(CallerReference="all", HealthCheckConfig={"Type": "CALCULATED", "HealthThreshold": 0})
    check = check["HealthCheck"]["Id"]
    c.change_tags_for_resource(ResourceType="healthcheck", ResourceId=check, AddTags=TAGS)
    blocks = c.create_cidr_collection(Name="offices", CallerReference="offices")["Collection"]["Id"]
    c.change_cidr_collection(
        Id=blocks, Changes=[{"LocationName": "berlin", "Action": "PUT", "CidrList": ["198.51.100.0/24"]}])
    create_zone("routed.test", [[
        record_set("f.routed.test", "192.0.2.1", SetIdentifier="main", Failover="PRIMARY", HealthCheckId=check),
        record_set("f.routed.test", "192.0.2.2", SetIdentifier="spare", Failover="SECONDARY"),
        record_set("g.routed.test", "192.0.2.3", SetIdentifier="de", GeoLocation={"CountryCode": "DE"}),
        record_set("l.routed.test", "192.0.2.4", SetIdentifier="eu", Region="eu-central-1"),
        record_set("c.routed.test", "192.0.2.5", SetIdentifier="berlin",
                   CidrRoutingConfig={"CollectionId": blocks, "LocationName": "berlin"}),
    ]])


def change():
    """Changes or deletes something of each service, and uses what is sealed."""
    secrets_manager = client("secretsmanager")
    bob = json.loads(secrets_manager.get_secret_value(SecretId="bob")["SecretString"])
    assert client("sts", **bob).get_caller_identity()["Arn"].endswith("/bob")
    secrets_manager.put_secret_value(SecretId="app/password", SecretString="third")
    previous = secrets_manager.get_secret_value(SecretId="app/password", VersionStage="AWSPREVIOUS")
    assert previous["SecretString"] == "second"
    secrets_manager.delete_secret(SecretId="binary", ForceDeleteWithoutRecovery=True)
    assert client("ssm").put_parameter(Name="/app/token", Value="new", Overwrite=True)["Version"] == 2

    change_keys()
    change_objects()
    push_image("v3", 300)
    assert not client("ecr").batch_delete_image(repositoryName="team/app", imageIds=[{"imageTag": "v1"}])["failures"]
    put_events("inline", ["later"])
    events = client("logs").get_log_events(logGroupName="/app/web", logStreamName="inline")["events"]
    assert len(events) == 3, events

    ec2 = client("ec2")
    ec2.delete_key_pair(KeyName="laptop")
    ec2.modify_launch_template(LaunchTemplateName="web", DefaultVersion="2")
    for volume in ec2.describe_volumes(Filters=[{"Name": "status", "Values": ["available"]}])["Volumes"]:
        ec2.delete_volume(VolumeId=volume["VolumeId"])
    balancer = client("elbv2").describe_load_balancers(Names=["network"])["LoadBalancers"][0]
    client("elbv2").delete_load_balancer(LoadBalancerArn=balancer["LoadBalancerArn"])
    certificates = client("acm").list_certificates(Includes={"keyTypes": ["EC_prime256v1"]})["CertificateSummaryList"]
    client("acm").remove_tags_from_certificate(CertificateArn=certificates[0]["CertificateArn"], Tags=TAGS)
    service = client("servicediscovery").list_services()["Services"][0]
    client("servicediscovery").deregister_instance(ServiceId=service["Id"], InstanceId="one")
    client("application-autoscaling").deregister_scalable_target(**SCALED)
    client("ecs").delete_service(cluster="apps", service="web")
    client("rds").reset_db_parameter_group(DBParameterGroupName="tuned", ResetAllParameters=True)
    client("rds").delete_db_cluster(DBClusterIdentifier="ledger", SkipFinalSnapshot=True)
    client("eks").delete_cluster(name="prod")
    guardrail = client("bedrock").list_guardrails()["guardrails"][0]
    assert client("bedrock").create_guardrail_version(guardrailIdentifier=guardrail["id"])["version"] == "2"
    change_zones()


def change_objects():
    c = client("s3")
    unfinished = c.list_multipart_uploads(Bucket="plain")["Uploads"][0]
    target = {"Bucket": "plain", "Key": unfinished["Key"], "UploadId": unfinished["UploadId"]}
    parts = [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]} for part in c.list_parts(**target)["Parts"]]
    c.complete_multipart_upload(MultipartUpload={"Parts": parts}, **target)
    assert c.get_object(Bucket="plain", Key="unfinished")["Body"].read() == noise(20_000)
    across_parts = c.get_object(Bucket="plain", Key="multipart", Range="bytes=-3251")
    assert across_parts["Body"].read() == noise(251) + noise(3_000)
    c.copy_object(Bucket="versions", Key="page", CopySource="plain/noise")
    c.delete_object(Bucket="plain", Key="noise")
    assert c.get_object(Bucket="versions", Key="page")["Body"].read() == noise(70_000)
    keys = [{"Key": entry["Key"]} for entry in c.list_objects_v2(Bucket="index")["Contents"]]
    c.delete_objects(Bucket="index", Delete={"Objects": keys})
    c.delete_bucket(Bucket="index")


def change_zones():
    c = client("route53")
    for name in "large.test", "private.test", "signed.test", "routed.test":
        zone = c.list_hosted_zones_by_name(DNSName=name)["HostedZones"][0]["Id"]
        added = {"Action": "CREATE", "ResourceRecordSet": record_set(f"added.{name}", "192.0.2.200")}
        change = c.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": [added]})["ChangeInfo"]["Id"]
        until(f"{name} is published", lambda id=change: c.get_change(Id=id)["ChangeInfo"]["Status"] == "INSYNC")


def create():
    for step in (storage, placement, buckets, registry, logs, keys, protected_bucket, secrets, parameters, balancers,
                 discovery, containers, databases, kubernetes, models, zones):
        step()
