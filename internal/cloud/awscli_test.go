package cloud

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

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

func TestShellCLI_StreamsAndExitStatus(t *testing.T) {
	t.Chdir("..")
	// The server returns the body of a PUT to the next GET.
	var object atomic.Pointer[[]byte]
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			body, _ := io.ReadAll(r.Body)
			object.Store(&body)
			return
		}
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(*object.Load()))
	}))
	defer server.Close()
	env := []string{
		"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret", "AWS_DEFAULT_REGION=us-east-1",
		"PATH=" + awsCLI(t).install(t) + ":" + os.Getenv("PATH"),
	}
	aws := "aws --endpoint-url " + server.URL
	script := `printf 'a\377b' | ` + aws + " s3 cp - s3://bucket/key && " + aws + " s3 cp s3://bucket/key -"
	assert.Equal(t, Result{Stdout: "a\xffb"}, run(t, env, "bash", "-c", script))

	failed := run(t, env, "bash", "-c", aws+" s3 nonsense")
	assert.NotZero(t, failed.Status)
	assert.Contains(t, failed.Stderr, "usage:")
}
