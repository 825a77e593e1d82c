package all_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/eventbridge/eventcatalog"
	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestOperationsAreCompleteAndUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, op := range all.Operations() {
		name := op.Service + " " + op.Name
		assert.False(t, seen[name], "%s stands there twice", name)
		seen[name] = true
		require.NotNil(t, op.NewInput, name)
		require.NotNil(t, op.NewOutput, name)
		assert.NotNil(t, op.NewInput(), name)
		assert.NotNil(t, op.NewOutput(), name)
	}
	quotas := map[string]bool{}
	for _, k := range all.Quotas() {
		require.NoError(t, k.Validate())
		quotas[k.Dimension] = true
	}
	for _, op := range all.Operations() {
		if op.QuotaUse != nil {
			for _, use := range op.QuotaUse(&aws.Call{}, op.NewInput()) {
				assert.True(t, quotas[use.Dimension], "%s %s takes of %q, which nobody counts", op.Service, op.Name, use.Dimension)
			}
		}
	}
	assert.True(t, seen["sts GetCallerIdentity"])
	assert.True(t, seen["route53 ChangeResourceRecordSets"])
}

// Who got credentials must be in the audit log, although getting them changes nothing.
func TestOperationsThatHandOutCredentialsAreAudited(t *testing.T) {
	n := 0
	for _, op := range all.Operations() {
		if op.Name == "GetIntegration" { // its credentials are a role's ARN
			continue
		}
		if _, hands := reflect.TypeOf(op.NewOutput()).Elem().FieldByName("Credentials"); hands {
			assert.True(t, op.Mutating || op.Audited, "%s %s", op.Service, op.Name)
			n++
		}
	}
	assert.NotZero(t, n)
}

func TestTaggableKindsAreCompleteAndUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, k := range all.Taggable() {
		require.NoError(t, k.Validate())
		assert.False(t, seen[k.Type], "%s stands there twice", k.Type)
		seen[k.Type] = true
	}
	assert.True(t, seen["route53:hostedzone"])
}

// "spinifex check" and "spinifex ignored" report a rule on a service's calls as dead unless the catalog has them.
func TestEventCatalog_HasTheCallsOfEveryService(t *testing.T) {
	sources := map[string]bool{}
	for _, op := range all.Operations() {
		if op.Mutating || op.Audited {
			sources["aws."+op.SigningName()] = true
		}
	}
	for source := range sources {
		assert.Contains(t, eventcatalog.DetailTypes(source), "AWS API Call via CloudTrail",
			"add %s to docs/reference/events.md, and run make generate", source)
	}
}
