package auth

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

const (
	// A key set is fetched again after keysFresh, or when a token names an unknown key, but at most once in
	// keysRetry. While its endpoint fails, it stays in use until it is keysStale old.
	keysFresh = 5 * time.Minute
	keysRetry = 10 * time.Second
	keysStale = time.Hour
	// keysWait is how long a request waits for a fetch if the last set can verify its token.
	keysWait = 500 * time.Millisecond
	// maxKeysTried bounds the signature checks for a token that names no key.
	maxKeysTried = 10
)

func publicKeyAlgorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
		jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
	}
}

// keySet is what is known of a JWKS endpoint. It does not change.
type keySet struct {
	keys           []jose.JSONWebKey
	fetched, tried time.Time
}

// candidates returns the keys that can have signed a token.
func (s *keySet) candidates(header jose.Header) []jose.JSONWebKey {
	var keys []jose.JSONWebKey
	for _, key := range s.keys {
		named := header.KeyID == "" || header.KeyID == key.KeyID
		if named && (key.Algorithm == "" || key.Algorithm == header.Algorithm) && len(keys) < maxKeysTried {
			keys = append(keys, key)
		}
	}
	return keys
}

// checkBearer decides on a request of a rule with jwt-validation.
func (r *request) checkBearer(ctx context.Context, config *dataplane.JWT) (int, error) {
	if token := r.bearerToken(); token != nil {
		set := r.keysFor(ctx, config.JWKSEndpoint, token.Headers[0])
		if r.now.Sub(set.fetched) > keysStale {
			return http.StatusInternalServerError, nil // the failed fetch has been logged
		}
		for _, key := range set.candidates(token.Headers[0]) {
			var standard jwt.Claims
			var all map[string]any
			if token.Claims(key, &standard, &all) == nil && acceptable(config, standard, all, r.now) {
				return http.StatusOK, nil
			}
		}
	}
	r.out.Set("WWW-Authenticate", "Bearer")
	return http.StatusUnauthorized, nil
}

// bearerToken returns nil unless the request has exactly one token. With several, the target might read another.
func (r *request) bearerToken() *jwt.JSONWebToken {
	values := r.in.Header.Values("Authorization")
	if len(values) != 1 {
		return nil
	}
	scheme, text, _ := strings.Cut(values[0], " ")
	token, err := jwt.ParseSigned(text, publicKeyAlgorithms())
	if err != nil || !strings.EqualFold(scheme, "Bearer") {
		return nil
	}
	return token
}

func acceptable(config *dataplane.JWT, standard jwt.Claims, all map[string]any, now time.Time) bool {
	if standard.Expiry == nil || !now.Before(standard.Expiry.Time()) {
		return false
	}
	if standard.ValidateWithLeeway(jwt.Expected{Issuer: config.Issuer, Time: now}, clockSkew) != nil {
		return false
	}
	return !slices.ContainsFunc(config.Claims, func(c dataplane.Claim) bool { return !satisfies(all[c.Name], c) })
}

func satisfies(value any, want dataplane.Claim) bool {
	wanted := func(v any) bool {
		text, isText := v.(string)
		return isText && slices.Contains(want.Values, text)
	}
	switch want.Format {
	case dataplane.SingleString:
		return wanted(value)
	case dataplane.StringArray:
		list, _ := value.([]any)
		return wanted(value) || slices.ContainsFunc(list, wanted) // issuers write a single audience as a string
	case dataplane.SpaceSeparated:
		text, _ := value.(string)
		has := strings.Fields(text)
		return !slices.ContainsFunc(want.Values, func(v string) bool { return !slices.Contains(has, v) })
	}
	return false
}

// keysFor returns an endpoint's key set, and fetches it first if that is due. While the last set has the token's key, a
// slow endpoint delays the request only briefly, and one that has already failed not at all.
func (r *request) keysFor(ctx context.Context, endpoint string, header jose.Header) *keySet {
	sets := r.handler.keySets
	cached := func() (set *keySet, current bool) {
		set, found := sets.Get(endpoint, r.now)
		if !found {
			return &keySet{}, false
		}
		fresh := r.now.Sub(set.fetched) < keysFresh && len(set.candidates(header)) > 0
		return set, fresh || r.now.Sub(set.tried) < keysRetry
	}
	last, current := cached()
	if current {
		return last
	}
	fetch := sets.loading.DoChan(endpoint, func() (any, error) {
		set, current := cached()
		if !current {
			set = r.renewKeys(ctx, endpoint, *set)
		}
		return set, nil
	})
	var giveUp <-chan time.Time
	if r.now.Sub(last.fetched) <= keysStale && len(last.candidates(header)) > 0 {
		if last.tried.After(last.fetched) {
			return last
		}
		giveUp = time.After(keysWait)
	}
	select {
	case result := <-fetch:
		return result.Val.(*keySet)
	case <-giveUp:
		return last
	}
}

// renewKeys fetches and caches the successor of a key set. It may outlast the request.
func (r *request) renewKeys(ctx context.Context, endpoint string, set keySet) *keySet {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), providerTimeout)
	defer cancel()
	keys, err := r.fetchKeys(ctx, endpoint)
	set.tried = r.handler.now()
	if err != nil {
		r.handler.log.Warn("cannot fetch a JSON Web Key Set", "error", err)
	} else {
		set.keys = keys
		set.fetched = set.tried
	}
	r.handler.keySets.Put(endpoint, &set, r.now.Add(keysStale))
	return &set
}

// fetchKeys returns the public signing keys of a set, and skips keys of unknown types.
func (r *request) fetchKeys(ctx context.Context, endpoint string) ([]jose.JSONWebKey, error) {
	out, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint, nil)
	if err != nil {
		return nil, err
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := r.fetchJSON(out, &set); err != nil {
		return nil, err
	}
	if set.Keys == nil {
		return nil, errors.New("the response from " + endpoint + " is not a key set")
	}
	var keys []jose.JSONWebKey
	for _, encoded := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(encoded) == nil && key.IsPublic() && (key.Use == "" || key.Use == "sig") {
			keys = append(keys, key)
		}
	}
	return keys, nil
}
