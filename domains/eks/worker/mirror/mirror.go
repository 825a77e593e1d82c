package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/foundation/aws"
)

const gatewayTimeout = 30 * time.Second

var (
	route      = regexp.MustCompile(`^/v2/([a-z0-9._/-]+)/(manifests|blobs)/([\w.:-]+)$`)
	errRefused = errors.New("the node's role cannot log in to the registry")
)

// Mirror is an http.Handler.
type Mirror struct {
	gateway   string
	role      func() (region string, session worker.Session)
	pause     image
	transport *http.Transport

	mu         sync.Mutex
	key, token string // a login lasts as long as the session with that access key
}

// New makes a Mirror. gateway is the address of the cloud's API over HTTP, pause the content of worker.Init.
func New(gateway string, pause []byte, role func() (region string, session worker.Session)) (*Mirror, error) {
	packed, err := pauseImage(pause)
	transport := &http.Transport{ResponseHeaderTimeout: gatewayTimeout, DisableKeepAlives: true, DisableCompression: true}
	return &Mirror{gateway: gateway, role: role, pause: packed, transport: transport}, err
}

// ServeHTTP implements http.Handler. containerd names the image's registry in the parameter ns.
func (m *Mirror) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parts, host := route.FindStringSubmatch(r.URL.Path), r.URL.Query().Get("ns")
	if parts == nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		http.NotFound(w, r)
		return
	}
	if host+"/"+parts[1]+":latest" == worker.PauseImage {
		m.pause.serve(w, r, parts[3])
		return
	}
	region, session := m.role()
	repository, ours := locate(region, host, parts[1])
	if !ours {
		http.NotFound(w, r)
		return
	}
	switch token, err := m.login(r.Context(), region, session); {
	case errors.Is(err, errRefused):
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadGateway)
	default:
		m.forward(w, r, "/v2/"+repository+"/"+parts[2]+"/"+parts[3], token)
	}
}

// locate returns a repository as ACCOUNT/NAME. A gateway has many names, so it goes by the account in the reference.
func locate(region, host, name string) (repository string, ours bool) {
	if account, _, ok := strings.Cut(host, ".dkr.ecr."+region+"."); ok { // below Amazon's domain or the cloud's
		return account + "/" + name, aws.IsAccount(account)
	}
	account, _, ok := strings.Cut(name, "/")
	return name, ok && aws.IsAccount(account) && host != "docker.io"
}

func (m *Mirror) forward(w http.ResponseWriter, r *http.Request, path, token string) {
	proxy := httputil.ReverseProxy{
		Transport: m.transport,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL, p.Out.Host = &url.URL{Scheme: "http", Host: m.gateway, Path: path}, ""
			p.Out.Header.Set("Authorization", "Basic "+token)
		},
		ModifyResponse: func(response *http.Response) error {
			switch response.StatusCode {
			case http.StatusUnauthorized: // containerd would answer the challenge with a pod's pull secret
				response.StatusCode = http.StatusForbidden
			case http.StatusNotFound: // after a 404 containerd would only report that the next host is unreachable
				response.StatusCode = http.StatusGone
			}
			return nil
		},
	}
	proxy.ServeHTTP(w, r)
}

func (m *Mirror) login(ctx context.Context, region string, session worker.Session) (string, error) {
	if session.AccessKeyID == "" {
		return "", fmt.Errorf("%w: the node has no session for the role", errRefused)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.key == session.AccessKeyID {
		return m.token, nil
	}
	const body = "{}"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+m.gateway+"/", strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/x-amz-json-1.1")
	request.Header.Set("X-Amz-Target", "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken")
	session.Sign(request, []byte(body), "ecr", region)
	response, err := m.transport.RoundTrip(request)
	if err != nil {
		return "", fmt.Errorf("log in to the registry: %w", err)
	}
	defer response.Body.Close()
	var out struct {
		Message           string
		AuthorizationData []struct{ AuthorizationToken string }
	}
	switch err := json.NewDecoder(io.LimitReader(response.Body, worker.MaxMessage)).Decode(&out); {
	case err != nil || response.StatusCode >= http.StatusInternalServerError:
		return "", errors.Join(fmt.Errorf("log in to the registry: %s", response.Status), err)
	case len(out.AuthorizationData) == 0:
		return "", fmt.Errorf("%w: %s", errRefused, out.Message)
	}
	m.key, m.token = session.AccessKeyID, out.AuthorizationData[0].AuthorizationToken
	return m.token, nil
}
