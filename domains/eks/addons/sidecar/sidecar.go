package sidecar

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"net/http"

	"github.com/mulgadc/spinifex/domains/eks/fargate"
	"github.com/mulgadc/spinifex/domains/eks/kube"
)

// Where the handler is served, with a certificate of the cluster's CA.
const (
	Port      = 8443
	Address   = "127.0.0.1:8443"
	AdmitPath = "/admit-pod"
	// MetricsIP is the dummy address of RFC 7600, which every control plane has on its loopback interface. An aggregated
	// API needs an endpoint, and Kubernetes refuses 127.0.0.1 as one.
	MetricsIP = "192.0.0.8"
)

// New returns the handler. client must be allowed to read service accounts, config maps, pods, nodes and their proxies.
func New(client *kube.Client, log *slog.Logger) http.Handler {
	m := &metrics{client: client, log: log, scrapes: map[string]scrape{}}
	mux := http.NewServeMux()
	const base = "GET /apis/" + metricsVersion
	for pattern, serve := range map[string]handler{
		fargate.Route:                         fargate.Review,
		"POST " + AdmitPath:                   admission{client}.review,
		base:                                  discovery,
		base + "/nodes":                       m.nodes,
		base + "/nodes/{name}":                m.nodes,
		base + "/pods":                        m.pods,
		base + "/namespaces/{namespace}/pods": m.pods,
		base + "/namespaces/{namespace}/pods/{name}": m.pods,
	} {
		mux.Handle(pattern, serve)
	}
	return mux
}

type handler func(*http.Request) (kube.Map, error)

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	out, err := h(r)
	if err != nil {
		code := cmp.Or(kube.Code(err), http.StatusServiceUnavailable)
		out = kube.Map{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": code, "message": err.Error()}
		w.WriteHeader(code)
	}
	_ = json.NewEncoder(w).Encode(out) // the caller has gone
}
