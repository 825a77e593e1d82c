package secretsmanager

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi/domaintest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
)

func TestASecretIsErasedWhenItsRecoveryWindowEnds(t *testing.T) {
	host := domaintest.Host(t)
	ctx, bucket, call := t.Context(), host.Bucket(Bucket), &aws.Call{Account: "111111111111"}
	s := New(host)
	domaintest.Run(t, s.records.Run)
	for name, days := range map[string]int64{"week": 7, "month": 30, "restored": 7} {
		_, err := s.CreateSecret(ctx, call, &api.CreateSecretRequest{
			Name: &name, SecretString: &name, ClientRequestToken: &name,
		})
		require.NoError(t, err)
		_, err = s.DeleteSecret(ctx, call, &api.DeleteSecretRequest{SecretId: &name, RecoveryWindowInDays: &days})
		require.NoError(t, err)
	}
	_, err := s.RestoreSecret(ctx, call, &api.RestoreSecretRequest{SecretId: new("restored")})
	require.NoError(t, err)
	for _, step := range []struct{ day, stored int }{{6, 3}, {8, 2}, {31, 1}} {
		require.NoError(t, s.purge(ctx, time.Now().AddDate(0, 0, step.day)))
		stored, err := bucket.Heads(ctx, call.Account+"."+kindSecret+".")
		require.NoError(t, err)
		assert.Len(t, stored, step.stored, "day %d", step.day)
	}
	out, err := s.GetSecretValue(ctx, call, &api.GetSecretValueRequest{SecretId: new("restored")})
	require.NoError(t, err)
	assert.Equal(t, "restored", *out.SecretString)
}
