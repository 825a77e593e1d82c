package iam

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// things are what a made-up domain has of accounts, with a log of what was asked of it.
type things struct {
	mu    sync.Mutex
	has   map[string]int // by part and account
	log   []string
	fault error
}

func (th *things) part(name string) accountapi.Part {
	return accountapi.Part{
		Name: name,
		Create: func(_ context.Context, account string) error {
			th.mu.Lock()
			defer th.mu.Unlock()
			th.log = append(th.log, "make "+name)
			th.has[name+account] = 2
			return nil
		},
		Remove: func(_ context.Context, account string) (int, error) {
			th.mu.Lock()
			defer th.mu.Unlock()
			if th.fault != nil {
				return 0, th.fault
			}
			if th.has[name+account] > 0 {
				th.log = append(th.log, "remove "+name)
				th.has[name+account]--
			}
			return th.has[name+account], nil
		},
	}
}

func (th *things) lines() []string {
	th.mu.Lock()
	defer th.mu.Unlock()
	return append([]string(nil), th.log...)
}

// keep runs an AccountKeeper until the end of the test or until stop is called.
func keep(t *testing.T, js jetstream.JetStream, holder string, parts ...accountapi.Part) (stop func()) {
	lease := election.NewLeaderLease(kvstore.OpenSyncBucket(js), AccountsLeaseKey, holder, election.WithTTL(3*time.Second))
	k := NewAccountKeeper(domainapi.Host{
		Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) },
		Log:    slog.New(slog.DiscardHandler),
	}, lease, parts)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var wg sync.WaitGroup
	wg.Go(func() { _ = k.Run(ctx) })
	stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	t.Cleanup(stop)
	return stop
}

func wantAccount(t *testing.T, s *Service, id string, within time.Duration, ok func(Account) bool) {
	t.Helper()
	testkit.Eventually(t, within, func() (bool, string) {
		a, err := s.Account(t.Context(), id)
		require.NoError(t, err)
		return ok(a), fmt.Sprintf("%+v", a)
	})
}

// TestAnAccountsLife has an account come and go, with a keeper that dies half way.
func TestAnAccountsLife(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s, ctx := newService(t, js), t.Context()
		th := &things{has: map[string]int{}}
		stop := keep(t, js, "n1/daemon", th.part("network"), th.part("machines"))
		a, err := s.CreateAccount(ctx, "Example Ltd", "ops@example.test")
		require.NoError(t, err)
		assert.Regexp(t, `^[1-9][0-9]{11}$`, a.Account)
		wantAccount(t, s, a.Account, time.Minute, func(a Account) bool { return len(a.Parts) == 2 })
		assert.Equal(t, []string{"make network", "make machines"}, th.lines())
		call := admin()
		call.Account = a.Account
		_, err = s.CreateAccountAlias(ctx, call, &api.CreateAccountAliasRequest{AccountAlias: new("example")})
		require.NoError(t, err)

		th.mu.Lock()
		th.fault = errors.New("a switch is off")
		th.mu.Unlock()
		_, err = s.DeleteAccount(ctx, a.Account)
		require.NoError(t, err)
		wantAccount(t, s, a.Account, time.Minute, func(a Account) bool {
			return a.Doing == "machines: retrying after error: delete resources of account "+a.ID+" in machines: a switch is off"
		})
		stop()
		th.mu.Lock()
		th.fault, th.log = nil, nil
		th.mu.Unlock()
		stop = keep(t, js, "n2/daemon", th.part("network"), th.part("machines"))
		wantAccount(t, s, a.Account, 5*time.Minute, func(a Account) bool { return a.State == AccountDeleted })
		assert.Equal(t, []string{"remove machines", "remove machines", "remove network", "remove network"}, th.lines(), "the last one first")
		for e, err := range s.bucket.List(ctx, a.Account+".") {
			require.NoError(t, err)
			t.Errorf("%s is left", e.Key)
		}
		_, err = s.CreateAccountAlias(ctx, admin(), &api.CreateAccountAliasRequest{AccountAlias: new("example")})
		require.NoError(t, err, "the alias is free again")
		_, err = s.ResumeAccount(ctx, a.Account)
		require.ErrorIs(t, err, ErrAccountState)
		stop()
	})
}

func TestAccountsAreCheckedAndRefused(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	first, err := s.EnsureAdministrator(ctx)
	require.NoError(t, err)
	for name, email := range map[string]string{"": "", "a\n": "", "  ": "", "b": "no address", "c": "a@b"} {
		_, err := s.CreateAccount(ctx, name, email)
		require.Error(t, err, name)
	}
	_, err = s.DeleteAccount(ctx, first.Account)
	require.ErrorIs(t, err, ErrFirstAccount)
	_, err = s.SuspendAccount(ctx, "123456789012")
	require.ErrorIs(t, err, ErrNoAccount)
	_, err = s.SuspendAccount(ctx, "*")
	require.ErrorIs(t, err, ErrNoAccount)
	_, err = New(Deps{Records: s.bucket}).CreateAccount(ctx, "a", "")
	require.ErrorIs(t, err, ErrNoSealingKey)
	list, err := s.Accounts(ctx)
	require.NoError(t, err)
	assert.Len(t, list, 1)
}

// TestSuspendedAccountIsRefused has the gateway's view follow an account, its administrator and its root user.
func TestSuspendedAccountIsRefused(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s, ctx := newService(t, js), t.Context()
	_, err := s.EnsureAdministrator(ctx)
	require.NoError(t, err)
	d := startDirectory(t, js)
	a, err := s.CreateAccount(ctx, "one", "")
	require.NoError(t, err)
	root, err := s.CreateRootKey(ctx, a.Account)
	require.NoError(t, err)
	for _, key := range []string{a.AccessKeyID, root.AccessKeyID} {
		creds, err := d.SigningKey(ctx, key, "")
		require.NoError(t, err)
		assert.Equal(t, a.Account, creds.Identity.Account)
	}
	creds, err := d.SigningKey(ctx, root.AccessKeyID, "")
	require.NoError(t, err)
	assert.Equal(t, "arn:aws:iam::"+a.Account+":root", creds.Identity.Principal)
	assert.Equal(t, root.Secret, creds.Secret)
	known := func(key string) func() (bool, string) {
		return func() (bool, string) { _, err := d.SigningKey(ctx, key, ""); return err == nil, fmt.Sprint(err) }
	}
	unknown := func(key string) func() (bool, string) {
		return func() (bool, string) {
			_, err := d.SigningKey(ctx, key, "")
			return errors.Is(err, sigv4.ErrUnknownKey), fmt.Sprint(err)
		}
	}
	_, err = s.SuspendAccount(ctx, a.Account)
	require.NoError(t, err)
	testkit.Eventually(t, 5*time.Second, unknown(a.AccessKeyID))
	testkit.Eventually(t, 5*time.Second, unknown(root.AccessKeyID))
	_, err = s.ResumeAccount(ctx, a.Account)
	require.NoError(t, err)
	testkit.Eventually(t, 5*time.Second, known(a.AccessKeyID))
	require.NoError(t, s.DeleteRootKey(ctx, a.Account))
	testkit.Eventually(t, 5*time.Second, unknown(root.AccessKeyID))
}
