from scenario import REGION, check
from shorthand import sweep

route53 = check("route53")
changes = [
    {"Action": "UPSERT", "ResourceRecordSet": {"Name": "WWW.example.com.", "Type": "A"}},
    {"Action": "DELETE", "ResourceRecordSet": {"Name": "*.example.com", "Type": "TXT"}},
]
members = {
    "Id": "ID1",
    "HostedZoneId": "Z1",
    "HealthCheckId": "check-1",
    "ResourceType": "hostedzone",
    "ResourceId": "ID1",
    "ResourceIds": ["ID1", "ID2"],
    "AddTags": [{"Key": "team", "Value": "blue"}],
    "VPC": {"VPCId": "vpc-1"},
    "VPCId": "vpc-1",
    "VPCRegion": REGION,
    "ChangeBatch": {"Changes": changes},
}
collection = "11111111-2222-3333-4444-555555555555"
sweep(route53, members, lambda name: "Cidr" not in name)
sweep(route53, {"Id": collection, "CollectionId": collection}, lambda name: "Cidr" in name)
sweep(route53, members | {"ResourceType": "healthcheck"}, lambda name: "Tags" in name)
