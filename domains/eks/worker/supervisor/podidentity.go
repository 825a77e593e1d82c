package supervisor

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
)

const exchangeTimeout = 15 * time.Second

// podIdentity is the SDKs' container credentials endpoint. It trades a pod's token at EKS Auth, as the node's role.
type podIdentity struct {
	gateway string
	state   func() worker.Update
}

// ServeHTTP implements http.Handler.
func (p podIdentity) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	state, token := p.state(), r.Header.Get("Authorization")
	switch {
	case r.URL.Path != "/v1/credentials" || state.Config == nil || !state.Config.Has(worker.AddonPodIdentity):
		http.NotFound(w, r)
	case token == "":
		http.Error(w, "Service account token cannot be empty", http.StatusBadRequest)
	case state.Identity == nil || state.Identity.Role.AccessKeyID == "":
		http.Error(w, "The node has no session for its role.", http.StatusServiceUnavailable)
	default:
		status, document, err := p.exchange(r.Context(), state, token)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, encode(document)) // the SDK asks again
	}
}

func (p podIdentity) exchange(ctx context.Context, state worker.Update, token string) (int, kube.Map, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	body := []byte(encode(kube.Map{"token": token}))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost,
		"http://"+p.gateway+"/clusters/"+state.Config.Cluster+"/assume-role-for-pod-identity", bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	state.Identity.Role.Sign(request, body, "eks-auth", state.Config.Region)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, nil, fmt.Errorf("call EKS Auth: %w", err)
	}
	defer response.Body.Close()
	var out struct {
		Message     string
		Credentials struct {
			AccessKeyID, SecretAccessKey, SessionToken string
			Expiration                                 float64
		}
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, worker.MaxMessage)).Decode(&out); err != nil {
		return 0, nil, fmt.Errorf("call EKS Auth: %s: %w", response.Status, err)
	}
	if response.StatusCode != http.StatusOK {
		return response.StatusCode, kube.Map{"code": response.Header.Get("X-Amzn-Errortype"), "message": out.Message}, nil
	}
	keys := out.Credentials
	return http.StatusOK, kube.Map{
		"AccessKeyId": keys.AccessKeyID, "SecretAccessKey": keys.SecretAccessKey, "Token": keys.SessionToken,
		"Expiration": time.Unix(int64(keys.Expiration), 0).UTC(),
	}, nil
}
