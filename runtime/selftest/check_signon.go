package selftest

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/iam/sso"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	consoleingress "github.com/mulgadc/spinifex/ingress/console"
)

// checkSignOn begins a sign-in at the node's gateway, which stores nothing. Only a person could complete it.
func (s *session) checkSignOn(ctx context.Context, t *target) error {
	if err := s.identityProvider(); err != nil {
		return err
	}
	gateway, err := s.gatewayOf(ctx, t)
	if err != nil {
		return err
	}
	var started consoleingress.StartSignOnOutput
	anonymous := gateway.withKeys(issuedKeys{})
	err = anonymous.postJSON(ctx, "", consoleingress.Path+"api/StartSignOn", nil, object{}, &started)
	if err == nil && started.URL == "" {
		err = errors.New("the gateway returned no link to sign in at")
	}
	return during("StartSignOn", err)
}

// testIdentityProvider tests the provider from this host, or returns an error of skip if the cloud has none.
func (s *session) testIdentityProvider(ctx context.Context) error {
	enabled, err := s.enabledFormats(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(enabled, formats.SingleSignOn) { // so no provider can have been set
		return skipError{iam.ErrNoSignOn}
	}
	var provider sso.Provider
	err = retryUnavailable(ctx, func() error {
		provider, err = iam.NewSignOnAdmin(s.accounts).Provider(ctx)
		return err
	})
	if errors.Is(err, iam.ErrNoSignOn) {
		return skipError{err}
	}
	if err != nil {
		return err
	}
	return sso.Check(ctx, provider)
}
