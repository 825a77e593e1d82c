package backup

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// unreliable fails every tenth request, in several ways. It sends the other responses in chunked encoding, as a proxy
// may.
type unreliable struct {
	next     http.Handler
	requests atomic.Int64
}

func (u *unreliable) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	fault := int64(-1)
	if n := u.requests.Add(1); n%10 == 0 {
		fault = n / 10 % 4
	}
	switch fault {
	case 0:
		http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
		return
	case 1: // the request is lost
		panic(http.ErrAbortHandler)
	}
	response := httptest.NewRecorder()
	u.next.ServeHTTP(response, r)
	if fault == 2 { // the response is lost
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header())
	if r.Method == http.MethodGet {
		w.Header().Del("Content-Length")
	}
	w.WriteHeader(response.Code)
	body := response.Body.Bytes()
	_, _ = w.Write(body[:len(body)/2]) // the client reports failures
	_ = http.NewResponseController(w).Flush()
	if fault == 3 { // the connection breaks within the body
		panic(http.ErrAbortHandler)
	}
	_, _ = w.Write(body[len(body)/2:])
}

func TestRestore_SlowDiskAndUnreliableTarget(t *testing.T) {
	t.Parallel()
	records := 3000
	if testkit.Full() {
		records = 100_000
	}
	const target = "s3://" + bucket + "/cloud"
	network := &unreliable{}
	site := startEndpointBehind(t, func(next http.Handler) http.Handler {
		network.next = next
		return network
	})
	n, data := startCloud(t), objects{}
	objects{}.put(t, n, records, 1, 0)
	data.put(t, n, 30, 1, 1<<20)
	create(t, n, site.env, target)
	assert.NotContains(t, exits(t, 0, n.SpinifexWith(site.env, "backups", "verify", target)), "Damaged")

	trace := filepath.Join(t.TempDir(), "syncs")
	slow := cloud.New(t, cloud.Options{Binary: binary, Name: "new", Command: []string{
		"strace", "-f", "--seccomp-bpf", "-o", trace, "-e", "trace=fsync,fdatasync,syncfs", "-e", "signal=none",
		"-e", "inject=fsync,fdatasync,syncfs:delay_enter=20000",
	}})
	report := exits(t, 0, slow.SpinifexWith(site.env, "restore", target, "--key", keyFile(n)))
	assert.Contains(t, report, "objects are complete up to")
	calls := string(testkit.Must(os.ReadFile(trace))(t))
	assert.Contains(t, calls, "syncfs(", "the blobs are not durable")
	syncs := strings.Count(calls, "sync(")
	t.Logf("%d records, %d syncs, %d requests", records, syncs, network.requests.Load())
	assert.Greater(t, syncs, 100)
	assert.Less(t, syncs, 1500, "the number of syncs must not grow with the records")
	assert.Greater(t, network.requests.Load(), int64(40), "some kinds of faults were not injected")

	fresh := cloud.Start(t, cloud.Options{Binary: binary, Name: "new", Dir: slow.Dir})
	data.check(t, fresh)
	listed := 0
	count := func(page *s3.ListObjectsV2Output, _ bool) bool {
		listed += len(page.Contents)
		return true
	}
	require.NoError(t, client(fresh).ListObjectsV2Pages(&s3.ListObjectsV2Input{Bucket: new(bucket)}, count))
	assert.Equal(t, records, listed)
}
