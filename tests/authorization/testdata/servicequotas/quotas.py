from scenario import check
from shorthand import call_each, served

quota = {"ServiceCode": "kms", "QuotaCode": "L-C2F1777E"}
call_each(check("service-quotas"), served("service-quotas"), **quota, DesiredValue=5, RequestId="request")
