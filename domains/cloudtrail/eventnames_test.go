package cloudtrail

import (
	"testing"

	"github.com/stretchr/testify/assert"

	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

func TestRecordOf_Names(t *testing.T) {
	for want, e := range map[string]auditlog.Event{
		"AddPermission20150331v2 ":               {Service: "lambda", Action: "AddPermission"},
		"AddPermission AccessDenied":             {Service: "sqs", Action: "AddPermission", Code: "AccessDenied"},
		"DeleteBucketPublicAccessBlock ":         {Service: "s3", Action: "DeletePublicAccessBlock"},
		"CreateVpc ":                             {Service: "ec2", Action: "CreateVpc"},
		"CreateVpc Client.UnauthorizedOperation": {Service: "ec2", Action: "CreateVpc", Code: "UnauthorizedOperation"},
		"CreateVpc Server.InternalError":         {Service: "ec2", Action: "CreateVpc", Code: "InternalError"},
	} {
		r := recordOf(e)
		assert.Equal(t, want, r.EventName+" "+r.ErrorCode)
		assert.Subset(t, attribute(api.LookupAttributeKeyEventName)(e), []string{r.EventName, e.Action})
	}
}
