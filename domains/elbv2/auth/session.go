package auth

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

// refreshReuse is how long the result of a refresh serves requests with the old cookie. A page sends many at the same
// time, and a provider may accept a refresh token only once.
const refreshReuse = 30 * time.Second

// session is a logged-in user. Times are in Unix seconds.
type session struct {
	Subject      string          `json:"s"`
	Claims       json.RawMessage `json:"c"`
	AccessToken  string          `json:"a"`
	RefreshToken string          `json:"r,omitzero"`
	Started      int64           `json:"t"`
	// TokenExpires is 0 if the provider did not say.
	TokenExpires int64 `json:"e,omitzero"`
}

func sessionPurpose(o *dataplane.OIDC) string {
	return fmt.Sprintf("session %x %s", providerOf(o), o.Cookie)
}

// needsRefresh is false without a refresh token: as on AWS, such a session lasts until its timeout.
func (s *session) needsRefresh(now time.Time) bool {
	return s.RefreshToken != "" && s.TokenExpires != 0 && now.Unix() >= s.TokenExpires
}

func (r *request) saveSession(o *dataplane.OIDC, s *session) error {
	return r.setShards(o.Cookie, r.cipher.seal(s, sessionPurpose(o)))
}

// checkSession decides on a request of a rule with authenticate-oidc.
func (r *request) checkSession(ctx context.Context, rule string, o *dataplane.OIDC) (int, error) {
	s, err := r.currentSession(ctx, o)
	if err != nil {
		r.handler.log.Warn("cannot refresh a session", "rule", rule, "error", err)
	}
	switch {
	case s != nil:
		if err := r.setIdentity(o, s); err != nil {
			return http.StatusInternalServerError, err
		}
		return http.StatusOK, nil
	case o.OnUnauthenticated == dataplane.Allow:
		return http.StatusOK, nil
	case o.OnUnauthenticated == dataplane.Deny:
		return http.StatusUnauthorized, nil
	}
	return r.startLogin(rule, o)
}

// currentSession returns the browser's session, refreshed if necessary. It returns nil if there is no valid one.
func (r *request) currentSession(ctx context.Context, o *dataplane.OIDC) (*session, error) {
	s := &session{}
	if !r.cipher.open(r.shards(o.Cookie), sessionPurpose(o), s) || r.now.Unix() > s.Started+o.SessionTimeout {
		return nil, nil
	}
	if !s.needsRefresh(r.now) {
		return s, nil
	}
	s, err := r.refresh(ctx, o, s)
	if err == nil {
		err = r.saveSession(o, s)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (r *request) refresh(ctx context.Context, o *dataplane.OIDC, old *session) (*session, error) {
	refreshes := r.handler.refreshes
	key := fmt.Sprint(sessionPurpose(o), " ", old.Started, " ", old.TokenExpires, " ", old.RefreshToken)
	return refreshes.once(key, func() (*session, error) {
		if s, found := refreshes.Get(key, r.now); found {
			return s, nil
		}
		grant := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {old.RefreshToken}}
		tokens, err := r.requestTokens(ctx, o, grant)
		if err != nil {
			return nil, err
		}
		s, err := r.withTokens(ctx, o, *old, tokens)
		if err == nil {
			refreshes.Put(key, s, r.now.Add(refreshReuse))
		}
		return s, err
	})
}

// withTokens returns the session with new tokens, and with the user's current claims.
func (r *request) withTokens(ctx context.Context, o *dataplane.OIDC, s session, t *tokens) (*session, error) {
	claims, err := r.requestClaims(ctx, o, t.AccessToken, s.Subject)
	if err != nil {
		return nil, err
	}
	s.Claims = claims
	s.AccessToken = t.AccessToken
	s.RefreshToken = cmp.Or(t.RefreshToken, s.RefreshToken)
	s.TokenExpires = 0
	if seconds, _ := t.ExpiresIn.Float64(); seconds > 0 {
		s.TokenExpires = r.now.Unix() + int64(min(seconds, cookieMaxAge))
	}
	return &s, nil
}
