from contextlib import suppress

from scenario import check, mask, setup, wait
from shorthand import sweep

admin = setup("servicediscovery")
tags = [{"Key": "env", "Value": "prod"}]
creation = admin.create_http_namespace(Name="apps", Tags=tags)["OperationId"]
wait(lambda: admin.get_operation(OperationId=creation)["Operation"]["Status"] == "SUCCESS")
namespace = mask(admin.list_namespaces()["Namespaces"][0]["Id"], "namespace")
service = admin.create_service(Name="web", NamespaceId=namespace, Tags=tags)["Service"]
mask(service["Id"], "service")
registration = admin.register_instance(ServiceId=service["Id"], InstanceId="a", Attributes={"a": "b"})["OperationId"]

cloudmap = check("servicediscovery")
members = {
    "Name": "example.com",
    "NamespaceId": namespace,
    "NamespaceName": "apps",
    "ServiceId": service["Arn"],
    "ServiceName": "web",
    "OperationId": registration,
    "ResourceARN": service["Arn"],
    "Vpc": "vpc-1",
    "Tags": [{"Key": "team", "Value": "blue"}],
    "TagKeys": ["team"],
}
sweep(cloudmap, members | {"Id": namespace}, lambda name: "Namespace" in name)
sweep(cloudmap, members | {"Id": service["Id"]}, lambda name: "Namespace" not in name)
cloudmap.get_operation(OperationId=creation)
with suppress(cloudmap.exceptions.OperationNotFound):
    cloudmap.get_operation(OperationId="missing")
cloudmap.discover_instances(NamespaceName="apps", ServiceName="missing")
cloudmap.discover_instances(NamespaceName="missing", ServiceName="web")
