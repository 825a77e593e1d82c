package kms

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
)

const (
	snsPrincipal = "sns.amazonaws.com"
	topicARN     = "arn:aws:sns:" + domaintest.Region + ":" + testAccount + ":orders"
)

func TestManagedKey_RefusesDeliveries(t *testing.T) {
	k := &key{ManagedFor: "sqs"}
	k.Account = testAccount
	call := &aws.Call{
		Account: testAccount, Region: domaintest.Region, Principal: snsPrincipal,
		Via: []string{snsPrincipal, "sqs.amazonaws.com"},
	}
	assert.True(t, k.allowsThroughService(call, api.OpGenerateDataKey))
	assert.Contains(t, keyConditions(call, k, nil), "kms:CallerAccount")

	call.NeedsPolicy = true
	assert.False(t, k.allowsThroughService(call, api.OpGenerateDataKey))
	assert.NotContains(t, keyConditions(call, k, nil), "kms:CallerAccount", "the key's policy would match")
}

func TestDeliversForTopic(t *testing.T) {
	request := conditions{condContextPrefix + "aws:sns:topicArn": {topicARN}}
	own := aws.Call{Principal: snsPrincipal, Via: []string{snsPrincipal}, SourceARN: topicARN}
	assert.True(t, deliversForTopic(&own, api.OpDecrypt, request))
	assert.False(t, deliversForTopic(&own, api.OpGenerateDataKey, request))
	assert.False(t, deliversForTopic(&own, api.OpDecrypt, nil))
	for name, change := range map[string]func(*aws.Call){
		"another topic": func(c *aws.Call) { c.SourceARN += "2" },
		"a delivery":    func(c *aws.Call) { c.NeedsPolicy = true },
		"a user":        func(c *aws.Call) { c.Principal = accountRoot(testAccount) },
	} {
		call := own
		change(&call)
		assert.False(t, deliversForTopic(&call, api.OpDecrypt, request), name)
	}
}
