package sidecar

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

// ask sends a request to a sidecar whose API server has those objects, and fails for all others.
func ask(objects map[string]string, method, path, body string) *httptest.ResponseRecorder {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, ok := objects[strings.TrimPrefix(r.URL.Path, "/api/v1/")]
		if !ok {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, text)
	}))
	defer server.Close()
	response := httptest.NewRecorder()
	New(kube.New(kube.Config{Server: server.URL}), slog.New(slog.DiscardHandler)).
		ServeHTTP(response, httptest.NewRequest(method, path, strings.NewReader(body)))
	return response
}

func TestAdmission(t *testing.T) {
	const role = `"annotations":{"eks.amazonaws.com/role-arn":"arn:role","eks.amazonaws.com/token-expiration":"5"}`
	objects := map[string]string{
		"namespaces/kube-system/configmaps/" + SettingsName: `{"data":{"region":"r-1","associations":"other/irsa\nshop/both"}}`,
		"namespaces/shop/serviceaccounts/plain":             `{"metadata":{"namespace":"shop","name":"plain"}}`,
		"namespaces/shop/serviceaccounts/irsa":              `{"metadata":{"namespace":"shop","name":"irsa",` + role + `}}`,
		"namespaces/shop/serviceaccounts/both":              `{"metadata":{"namespace":"shop","name":"both",` + role + `}}`,
	}
	admit := func(account, spec string) (patch string, allowed bool) {
		response := ask(objects, http.MethodPost, AdmitPath, `{"request":{"namespace":"shop","object":{
			"metadata":{"annotations":{"eks.amazonaws.com/skip-containers":"a, proxy"}},"spec":{"serviceAccountName":"`+account+`",`+spec+`}}}}`)
		var review struct {
			Response struct {
				Allowed bool
				Patch   []byte
			}
		}
		require.NoError(t, json.Unmarshal(response.Body.Bytes(), &review))
		return string(review.Response.Patch), review.Response.Allowed
	}
	const one = `"containers":[{}]`
	for _, c := range []struct{ account, spec, has, lacks string }{
		{"plain", one, "", "add"},
		{"irsa", one, `{"audience":"sts.amazonaws.com","expirationSeconds":600,"path":"token"}`, "/-"},
		{"both", one, "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_ROLE_ARN"},
		{"irsa", `"initContainers":[{"name":"proxy"},{}]`, "/spec/initContainers/1/env", "/0/"},
		{"irsa", `"containers":[{"env":[{"name":"AWS_REGION"}]}]`, `/env/-","value":{"name":"AWS_ROLE_ARN","value":"arn:role"}`, "r-1"},
		{"irsa", `"volumes":[{"name":"aws-iam-token"}],"containers":[{"volumeMounts":[{"name":"aws-iam-token"}]}]`, "r-1", "volume"},
	} {
		patch, allowed := admit(c.account, c.spec)
		assert.True(t, allowed)
		assert.Contains(t, patch, c.has)
		assert.NotContains(t, patch, c.lacks)
	}
	_, allowed := admit("unreadable", one)
	assert.False(t, allowed, "the pod would run without its identity")
	assert.Equal(t, http.StatusBadRequest, ask(nil, http.MethodPost, AdmitPath, "{").Code)
}

func TestMetricsLeaveOutWhatIsNotKnown(t *testing.T) {
	const used = `{"name":"main","cpu":{"time":"2030-01-01T00:00:00Z","usageNanoCores":7},"memory":{"workingSetBytes":2048}}`
	pod := func(name, node string) string {
		return `{"metadata":{"name":"` + name + `","uid":"` + name + `"},"spec":{"nodeName":"` + node + `"},"status":{"phase":"Running"}}`
	}
	objects := map[string]string{
		"pods":       `{"items":[` + pod("whole", "up") + "," + pod("partial", "up") + "," + pod("elsewhere", "down") + `]}`,
		"nodes/up":   `{"metadata":{"name":"up"}}`,
		"nodes/down": `{"metadata":{"name":"down"}}`,
		"nodes/up/proxy/stats/summary": `{"node":` + used + `,"pods":[{"podRef":{"uid":"whole"},"containers":[` + used + `]},
			{"podRef":{"uid":"partial"},"containers":[` + used + `,{}]},{"podRef":{"uid":"elsewhere"},"containers":[` + used + `]}]}`,
	}
	get := func(path string) *httptest.ResponseRecorder {
		return ask(objects, http.MethodGet, "/apis/"+metricsVersion+path, "")
	}
	assert.JSONEq(t, `{"apiVersion":"metrics.k8s.io/v1beta1","kind":"PodMetricsList","metadata":{},"items":[{
		"metadata":{"name":"whole","creationTimestamp":"2030-01-01T00:00:00Z"},"timestamp":"2030-01-01T00:00:00Z","window":"10s",
		"containers":[{"name":"main","usage":{"cpu":"7n","memory":"2Ki"}}]}]}`, get("/pods").Body.String())
	assert.Contains(t, get("/nodes/up").Body.String(), `"kind":"NodeMetrics"`)
	assert.Equal(t, http.StatusNotFound, get("/nodes/down").Code)
	assert.Equal(t, http.StatusMethodNotAllowed, get("/pods?watch=1").Code)
}
