package cloud

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestShellCLI_SendsSQSToTheConfiguredEndpoint(t *testing.T) {
	t.Chdir("..") // Python would take awscli.py in this directory for the CLI
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<ErrorResponse><Error><Code>Reached</Code></Error></ErrorResponse>", http.StatusTeapot)
	}))
	defer server.Close()
	env := []string{
		"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret", "AWS_DEFAULT_REGION=us-east-1", "AWS_MAX_ATTEMPTS=1",
		"AWS_ENDPOINT_URL=" + server.URL,
		// If the CLI chose Amazon's host after all, it would fail at this proxy.
		"https_proxy=" + server.URL, "HTTPS_PROXY=" + server.URL, "no_proxy=127.0.0.1", "NO_PROXY=127.0.0.1",
	}
	result := run(t, env, filepath.Join(awsCLI(t).install(t), "aws"), "sqs", "list-queues")
	assert.Regexp(t, `An error occurred \((Reached|418)\)`, result.Stderr)
}
