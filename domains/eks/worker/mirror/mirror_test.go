package mirror

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/worker"
)

func TestOnlyPullsFromTheCloudGetTheNodesLogin(t *testing.T) {
	var logins atomic.Int32
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch login := r.Header.Get("Authorization"); {
		case strings.Contains(login, "DENIED"):
			http.Error(w, `{"message": "not authorized"}`, http.StatusBadRequest)
		case r.Method == http.MethodPost:
			fmt.Fprintf(w, `{"authorizationData": [{"authorizationToken": "login-%d"}]}`, logins.Add(1))
		default:
			fmt.Fprint(w, r.URL, " ", login)
		}
	}))
	defer gateway.Close()
	session := worker.Session{AccessKeyID: "FIRST"}
	m, err := New(gateway.Listener.Addr().String(), nil, func() (string, worker.Session) { return "us-east-1", session })
	require.NoError(t, err)
	ask := func(method, image string) string {
		host, name, _ := strings.Cut(image, "/")
		w := httptest.NewRecorder()
		m.ServeHTTP(w, httptest.NewRequest(method, "/v2/"+name+"/manifests/latest?ns="+host, nil))
		return fmt.Sprint(w.Code, " ", w.Body)
	}
	const own, served = "cloud.test:9999/123456789012/web", "200 /v2/123456789012/web/manifests/latest Basic login-"
	for image, want := range map[string]string{
		own: served + "1", "123456789012.dkr.ecr.us-east-1.amazonaws.com/web": served + "1",
		"123456789012.dkr.ecr.us-east-1.cloud.test/web":    served + "1",
		"123456789012.dkr.ecr.eu-west-1.amazonaws.com/web": "404", "docker.io/123456789012/web": "404",
		"other.test/kubernetes/pause": "404", "localhost/kubernetes/pause": `200 {"schemaVersion":2`,
	} {
		assert.Contains(t, ask(http.MethodGet, image), want, image)
	}
	assert.Contains(t, ask(http.MethodDelete, own), "404")
	session.AccessKeyID = "SECOND"
	assert.Equal(t, served+"2", ask(http.MethodGet, own))
	session.AccessKeyID = "DENIED"
	assert.Regexp(t, "^403 .*not authorized", ask(http.MethodGet, own))
}
