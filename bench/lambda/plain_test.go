package lambda

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

type object = map[string]any

// plain runs a function with nothing but runc and a minimal Runtime API.
type plain struct {
	b             *testing.B
	bundle, state string
	// waiting receives when the runtime requests an event. It takes one from events, and answers to responses.
	waiting   chan struct{}
	events    chan struct{}
	responses chan string
}

func newPlain(b *testing.B, f function) *plain {
	p := &plain{
		b: b, bundle: b.TempDir(), state: b.TempDir(),
		waiting: make(chan struct{}, 1), events: make(chan struct{}), responses: make(chan string, 1),
	}
	server := httptest.NewServer(p)
	b.Cleanup(server.Close)
	built, err := lambdalab.Runtime(b.Context(), f.runtime)
	require.NoError(b, err)

	code, root := filepath.Join(p.bundle, "code"), filepath.Join(p.bundle, "rootfs")
	require.NoError(b, os.MkdirAll(filepath.Join(code, "var/task"), 0o755))
	require.NoError(b, os.Mkdir(root, 0o755))
	require.NoError(b, os.WriteFile(filepath.Join(code, "var/task", f.file), []byte(f.source), 0o755))
	layers := append(slices.Clone(built.Layers), code)
	slices.Reverse(layers)
	require.NoError(b, syscall.Mount("overlay", root, "overlay", 0, "lowerdir="+strings.Join(layers, ":")))
	b.Cleanup(func() { require.NoError(b, syscall.Unmount(root, syscall.MNT_DETACH)) })

	command := built.Command
	if f.runtime == runtimes.Provided { // as the agent does
		command = []string{"/var/task/bootstrap"}
	}
	env := append(built.Env, "_HANDLER="+handler, "AWS_LAMBDA_RUNTIME_API="+server.Listener.Addr().String(),
		"AWS_LAMBDA_FUNCTION_NAME=plain", "AWS_LAMBDA_FUNCTION_VERSION=1", "AWS_LAMBDA_FUNCTION_MEMORY_SIZE=128",
		"AWS_LAMBDA_LOG_GROUP_NAME=plain", "AWS_LAMBDA_LOG_STREAM_NAME=plain")
	spec, err := json.Marshal(object{
		"ociVersion": "1.0.2",
		"root":       object{"path": "rootfs"},
		"process":    object{"args": command, "env": env, "cwd": "/var/task", "user": object{"uid": 993, "gid": 990}},
		"mounts": []object{
			{"destination": "/proc", "type": "proc", "source": "proc"},
			{"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
			{"destination": "/tmp", "type": "tmpfs", "source": "tmpfs"},
		},
		"linux": object{"namespaces": []object{{"type": "pid"}, {"type": "ipc"}, {"type": "uts"}, {"type": "mount"}}},
	})
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(filepath.Join(p.bundle, "config.json"), spec, 0o600))
	return p
}

func (p *plain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		body, _ := io.ReadAll(r.Body) // call compares it
		w.WriteHeader(http.StatusAccepted)
		p.responses <- string(body)
		return
	}
	p.waiting <- struct{}{}
	select {
	case <-r.Context().Done():
		return
	case <-p.events:
	}
	deadline := time.Now().Add(time.Minute).UnixMilli()
	w.Header().Set("Lambda-Runtime-Aws-Request-Id", "1")
	w.Header().Set("Lambda-Runtime-Deadline-Ms", strconv.FormatInt(deadline, 10))
	w.Header().Set("Lambda-Runtime-Invoked-Function-Arn", "plain")
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, event) // call fails without a response
}

// start returns how long the runtime took to request its first event, and a function that removes the container.
func (p *plain) start() (time.Duration, func()) {
	id := "bench-" + rand.Text()
	cmd := exec.Command("runc", "--root", p.state, "run", "--bundle", p.bundle, id)
	var output testkit.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	began := time.Now()
	require.NoError(p.b, cmd.Start())
	ctx, exited := context.WithTimeout(context.Background(), time.Minute)
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed
		exited()
		close(done)
	}()
	stop := func() {
		_ = exec.Command("runc", "--root", p.state, "kill", id, "KILL").Run() // it may have exited
		<-done
	}
	select {
	case <-p.waiting:
	case <-ctx.Done():
		stop()
		p.b.Fatalf("the runtime did not start: %s", output.String())
	}
	return time.Since(began), stop
}

// call returns the time from handing an event to the waiting runtime until its response.
func (p *plain) call() time.Duration {
	began := time.Now()
	p.events <- struct{}{}
	response := <-p.responses
	took := time.Since(began)
	require.Equal(p.b, answer, response)
	<-p.waiting
	return took
}
