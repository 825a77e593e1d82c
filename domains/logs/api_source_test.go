package logs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/logs/store"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
)

func TestWrite_NeedsPolicy(t *testing.T) {
	r := newRig(t)
	batch := logsapi.Batch{Target: logsapi.Target{
		Account:     testAccount,
		Group:       "dns",
		Stream:      "s",
		Service:     "route53.amazonaws.com",
		SourceARN:   "arn:aws:route53:::hostedzone/Z1",
		NeedsPolicy: true,
	}}
	assert.ErrorContains(t, r.Write(t.Context(), batch), "AccessDeniedException")
	_, err := r.putPolicy(api.PutResourcePolicyRequest{
		PolicyName: new("p"), PolicyDocument: route53Policy("Allow", "dns", "Z1"),
	})
	require.NoError(t, err)
	assert.NoError(t, r.Write(t.Context(), batch))
	batch.SourceARN = strings.Replace(batch.SourceARN, "Z1", "Z2", 1)
	assert.ErrorContains(t, r.Write(t.Context(), batch), "AccessDeniedException")
}

func TestRemoveAccount_DeliverySources(t *testing.T) {
	r := newRig(t)
	unchanged := func(*store.Source) error { return nil }
	require.NoError(t, r.store.EditSource(t.Context(), testAccount, "bus", true, unchanged))
	_, err := r.removeAccount(t.Context(), testAccount)
	require.NoError(t, err)
	_, err = r.GetDeliverySource(t.Context(), r.call, &api.GetDeliverySourceRequest{Name: new("bus")})
	assert.ErrorContains(t, err, notFound)
}
