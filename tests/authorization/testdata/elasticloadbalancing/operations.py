from scenario import check, mask, setup
from shorthand import sweep

ec2 = setup("ec2")
vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
zones = [zone["ZoneName"] for zone in ec2.describe_availability_zones()["AvailabilityZones"]]
subnets = [
    ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.0.{i}.0/24", AvailabilityZone=zone)["Subnet"]["SubnetId"]
    for i, zone in enumerate(zones[:2])
]
groups = ec2.describe_security_groups(Filters=[{"Name": "vpc-id", "Values": [vpc]}])["SecurityGroups"]
mask(groups[0]["GroupId"], "default-group")

admin = setup("elbv2")
elb = check("elbv2")
tags = [{"Key": "env", "Value": "prod"}]
for kind, protocol, encrypted in ("application", "HTTP", "HTTPS"), ("network", "TCP", "TLS"):
    created = admin.create_load_balancer(Name=kind, Type=kind, Scheme="internal", Subnets=subnets, Tags=tags)
    balancer = created["LoadBalancers"][0]["LoadBalancerArn"]
    created = admin.create_target_group(Name=kind, Protocol=protocol, Port=80, VpcId=vpc, Tags=tags)
    group = created["TargetGroups"][0]["TargetGroupArn"]
    actions = [{"Type": "forward", "TargetGroupArn": group}]
    created = admin.create_listener(
        LoadBalancerArn=balancer, Protocol=protocol, Port=80, DefaultActions=actions, Tags=tags
    )
    listener = created["Listeners"][0]["ListenerArn"]
    rule = admin.describe_rules(ListenerArn=listener)["Rules"][0]["RuleArn"]
    admin.add_tags(ResourceArns=[rule], Tags=tags)
    members = {
        "Name": "new",
        "Type": kind,
        "LoadBalancerArn": balancer,
        "TargetGroupArn": group,
        "ListenerArn": listener,
        "RuleArn": rule,
        "RulePriorities": [{"RuleArn": rule, "Priority": 1}],
        "ResourceArns": [balancer, group, listener, rule],
        "Attributes": [],
        "Certificates": [],
        "Conditions": [],
        "Subnets": subnets,
        "SecurityGroups": ["sg-given"],
        "Protocol": encrypted,
        "SslPolicy": "ELBSecurityPolicy-TLS13-1-2-2021-06",
        "Tags": [{"Key": "team", "Value": "blue"}],
        "TagKeys": ["team"],
    }
    sweep(elb, members)

    # Members that are left to their defaults.
    elb.create_load_balancer(Name="defaults", Type=kind, SubnetMappings=[{"SubnetId": subnets[0]}])
    elb.create_listener(LoadBalancerArn=balancer, Protocol=encrypted, DefaultActions=actions)
    elb.modify_listener(ListenerArn=listener, Protocol=encrypted)
