from scenario import check, setup, stub
from sweep import sweep

request = {"DomainName": "WWW.example.com", "ValidationMethod": "DNS"}
arn = setup("acm").request_certificate(**request, Tags=[{"Key": "env", "Value": "prod"}])["CertificateArn"]

acm = check("acm")
tags = [{"Key": "team", "Value": "blue"}]
members = {
    "CertificateArn": arn,
    "SubjectAlternativeNames": ["example.com"],
    "KeyAlgorithm": "EC_prime256v1",
    "Options": {"CertificateTransparencyLoggingPreference": "DISABLED"},
    "Tags": tags,
}
sweep(acm, request | members)
acm.request_certificate(DomainName="defaults.example.com")
acm.import_certificate(Certificate="x", PrivateKey="x", Tags=tags)
with stub("DescribeCertificate", {"Certificate": {"Type": "IMPORTED"}}):
    acm.delete_certificate(CertificateArn=arn)
