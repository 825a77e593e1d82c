package cloudtrail

import (
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

// eventNameOf returns CloudTrail's name of a call. The guides of Lambda and S3 list those that are not the operation's.
func eventNameOf(e auditlog.Event) string {
	switch e.Service {
	case "lambda":
		return e.Action + lambdaVersion(e.Action)
	case "s3":
		return s3EventName(e.Action)
	}
	return e.Action
}

func lambdaVersion(operation string) string {
	switch operation {
	case "CreateFunction", "DeleteFunction", "PublishVersion", "CreateAlias", "UpdateAlias", "DeleteAlias",
		"CreateEventSourceMapping", "UpdateEventSourceMapping", "DeleteEventSourceMapping":
		return "20150331"
	case "AddPermission", "RemovePermission", "UpdateFunctionCode", "UpdateFunctionConfiguration":
		return "20150331v2"
	case "TagResource", "UntagResource":
		return "20170331v2"
	case "PutFunctionConcurrency", "DeleteFunctionConcurrency":
		return "20171031"
	case "PublishLayerVersion", "DeleteLayerVersion", "AddLayerVersionPermission", "RemoveLayerVersionPermission":
		return "20181031"
	}
	return ""
}

func s3EventName(operation string) string {
	switch operation {
	case "PutBucketLifecycleConfiguration":
		return "PutBucketLifecycle"
	case "PutBucketNotificationConfiguration":
		return "PutBucketNotification"
	case "PutBucketAccelerateConfiguration":
		return "PutAccelerateConfiguration"
	case "PutObjectLockConfiguration":
		return "PutBucketObjectLockConfiguration"
	case "PutPublicAccessBlock":
		return "PutBucketPublicAccessBlock"
	case "DeletePublicAccessBlock":
		return "DeleteBucketPublicAccessBlock"
	}
	return operation
}

// eventErrorOf returns CloudTrail's error code of a call, which for EC2 says whose fault it is.
func eventErrorOf(e auditlog.Event) string {
	switch {
	case e.Service != "ec2", e.Code == "", e.Code == "StaleLeader":
		return e.Code
	case strings.HasPrefix(e.Code, "Internal"), e.Code == "Unavailable", e.Code == "ServiceUnavailable",
		strings.HasPrefix(e.Code, "Insufficient") && strings.HasSuffix(e.Code, "Capacity"):
		return "Server." + e.Code
	}
	return "Client." + e.Code
}
