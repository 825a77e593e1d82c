package iam

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestCreateTemporaryAccount_Expires(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := newService(t, js)
		th := &things{has: map[string]int{}}
		defer keep(t, js, "n1/daemon", th.part("machines"))()
		permanent, err := s.CreateAccount(t.Context(), "same name", "")
		require.NoError(t, err)
		start := time.Now()
		temporary, err := s.CreateTemporaryAccount(t.Context(), "same name", 20*time.Second)
		require.NoError(t, err)

		wantAccount(t, s, temporary.Account, 40*time.Second, Account.Emptied)
		assert.GreaterOrEqual(t, time.Since(start), 19*time.Second)
		assert.Contains(t, th.lines(), "remove machines")
		kept, err := s.Account(t.Context(), permanent.Account)
		require.NoError(t, err)
		assert.Equal(t, AccountActive, kept.State)
	})
}
