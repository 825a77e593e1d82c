package sts

import (
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/domains/iam/iamapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// trustKeys returns the global condition keys that do not depend on the caller, for a trust policy that STS evaluates
// itself.
func trustKeys(role *iamapi.Role, region string) aws.Keys {
	now := time.Now().UTC()
	keys := aws.Keys{
		"aws:CurrentTime":     {now.Format(time.RFC3339)},
		"aws:EpochTime":       {strconv.FormatInt(now.Unix(), 10)},
		"aws:ResourceAccount": {role.Account},
		"aws:ViaAWSService":   {"false"},
	}
	keys.Add("aws:RequestedRegion", region)
	for name, value := range resource.Value(role.Tags) {
		keys.AddTag("aws:ResourceTag/", name, value)
		keys.AddTag("iam:ResourceTag/", name, value)
	}
	return keys
}
