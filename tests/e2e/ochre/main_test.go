package ochre

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/credentials"
	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/jmespath/go-jmespath"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws/modelcheck"
	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/foundation/aws/wire/eventstream"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var binary, fake string

const patience = 2 * time.Minute

func TestMain(m *testing.M) {
	const engine = "./internal/testkit/fakeengine"
	cloud.Main(m, &binary, cloud.Program(&fake, engine), cloud.Setup(func(_ context.Context, dir string) error {
		// Engines run as nobody.
		return errors.Join(os.Chmod(dir, 0o755), os.Chmod(filepath.Join(dir, filepath.Base(engine)), 0o755))
	}))
}

func options(env ...string) cloud.Options {
	return cloud.Options{Binary: binary, Env: append([]string{
		"SPINIFEX_OCHRE_VLLM=" + fake, "SPINIFEX_OCHRE_GPUS=4,5", "SPINIFEX_OCHRE_MEMORY_MIB=4096", "SPINIFEX_OCHRE_THREADS=1",
		"SPINIFEX_OCHRE_SCRAPE_INTERVAL=200ms", "SPINIFEX_OCHRE_IDLE_TIMEOUT=10s", "SPINIFEX_OCHRE_MIN_RESIDENCY=100ms",
	}, env...)}
}

func TestModels(t *testing.T) {
	t.Run("one node", func(t *testing.T) {
		n := cloud.Start(t, options())
		var all sync.WaitGroup // they mostly wait, so more of them run at once than there are processors
		for name, test := range map[string]func(*user){
			"converse": converse, "bodies": bodies, "openai": openAI, "guardrails": guardrails, "policies": policies,
			"usage": usage, "logging": invocationLog, "profiles": profiles,
			"idle": idle, "killed": killed, "wedged": wedged, "failure": failedStart, "eviction": eviction, "removal": removal,
		} {
			all.Go(func() { t.Run(name, func(t *testing.T) { test(newUser(t, n, name)) }) })
		}
		all.Wait()
		n.Stop()
	})
	if testkit.IncludeFull(t, "ApartThreeNodesAndRealModels") {
		t.Run("apart", apart)
		t.Run("three nodes", threeNodes)
		t.Run("real", realModels)
	}
}

// user is an account of a test's own, and the operator. The test's model has the test's name.
type user struct {
	*cloud.Node
	t     *testing.T
	key   cloud.Key
	model string
}

func newUser(t *testing.T, n *cloud.Node, name string) *user {
	key := n.As(t, cloud.Key{}).CreateAccount(name)
	return &user{n.As(t, key), t, key, "test." + name}
}

func (u *user) at(n *cloud.Node) *user { return &user{n.As(u.t, u.key), u.t, u.key, u.model} }

func (u *user) of(model string) *user { return &user{u.Node, u.t, u.key, model} }

func (u *user) run(args ...string) string {
	u.t.Helper()
	r := u.Spinifex(args...)
	require.Zero(u.t, r.Status, r.Stderr)
	return strings.TrimSpace(r.Stdout)
}

// add makes the model one of the scripted engine.
func (u *user) add(flags ...string) {
	u.run(slices.Concat([]string{"models", "add", "--id", u.model, "--engine", "command", "--memory-mib", "1"}, flags,
		[]string{"--", fake, "--uds", "{socket}"})...)
}

// doc is a JSON document.
type doc string

// get evaluates a JMESPath expression.
func (d doc) get(expression string) string {
	var v any
	if err := json.Unmarshal([]byte(d), &v); err != nil {
		return string(d)
	}
	v, _ = jmespath.MustCompile(expression).Search(v)
	return fmt.Sprint(v)
}

var checkers = sync.OnceValue(func() map[string]*modelcheck.Checker {
	byOperation := map[string]*modelcheck.Checker{}
	for _, name := range []string{"bedrock", "bedrock-runtime"} {
		m, _ := models.Load(name)
		checker, _ := modelcheck.New(m)
		for operation := range m.Operations {
			byOperation[operation] = checker
		}
	}
	return byOperation
})

func (u *user) open(method, location, body string, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(u.t.Context(), method, u.Endpoint()+location, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	if req.Header.Get("Authorization") == "" {
		signer := v4.NewSigner(credentials.NewStaticCredentials(u.key.ID, u.key.Secret, ""))
		if _, err := signer.Sign(req, strings.NewReader(body), "bedrock", "us-east-1", time.Now()); err != nil {
			return nil, err
		}
	}
	return (&http.Client{Timeout: patience}).Do(req)
}

// try sends "Operation METHOD /path" and checks a good answer against the API model. code is "" for that.
func (u *user) try(request, body string) (answer doc, code string) {
	u.t.Helper()
	words := strings.Fields(request)
	resp, err := u.open(words[1], words[2], body, nil)
	if err != nil {
		return "", err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	assert.NoError(u.t, err)
	if code = resp.Header.Get("X-Amzn-Errortype"); code == "" {
		assert.Empty(u.t, checkers()[words[0]].Check(words[0], resp.StatusCode, resp.Header, text))
	}
	return doc(text), code
}

func (u *user) call(request, body string) doc {
	u.t.Helper()
	answer, code := u.try(request, body)
	require.Empty(u.t, code, "%s: %s", request, answer)
	return answer
}

func (u *user) refused(code, request, body string) string {
	u.t.Helper()
	answer, got := u.try(request, body)
	assert.Equal(u.t, code, got, "%s %s: %s", request, body, answer)
	return answer.get("message")
}

func (u *user) route(last string) string { return "/model/" + url.QueryEscape(u.model) + "/" + last }

func (u *user) converse() string { return "Converse POST " + u.route("converse") }

func (u *user) invoke() string { return "InvokeModel POST " + u.route("invoke") }

// saying is the body of Converse, with more members.
func saying(text string, more ...string) string {
	return "{" + strings.Join(append(more, fmt.Sprintf(`"messages":[{"role":"user","content":[{"text":%q}]}]`, text)), ",") + "}"
}

const said = "output.message.content[0].text"

func (u *user) ask(text string, more ...string) string {
	u.t.Helper()
	return u.call(u.converse(), saying(text, more...)).get(said)
}

// pid is that of the scripted engine that answers.
func (u *user) pid() (pid int) {
	_, err := fmt.Sscan(u.ask("whoami"), &pid)
	require.NoError(u.t, err)
	return pid
}

func alive(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !bytes.Contains(stat, []byte(") Z "))
}

func (u *user) awaitExit(pid int) {
	u.t.Helper()
	testkit.Eventually(u.t, patience, func() (bool, string) { return !alive(pid), "the engine runs" })
}

// endpoints evaluates an expression on the model's.
func (u *user) endpoints(expression string) string {
	return doc(u.run("models", "list", "--output", "json")).get("[?id=='" + u.model + "']|[0].endpoints|" + expression)
}

// logged counts the lines about the model in the node's log that have a text.
func (u *user) logged(text string) (n int) {
	for line := range strings.Lines(u.Log()) {
		if strings.Contains(line, text) && strings.Contains(line, u.model) {
			n++
		}
	}
	return n
}

// events is an answer that is an event stream.
type events struct {
	t *testing.T
	io.ReadCloser
}

func (u *user) stream(last, body string) events {
	resp, err := u.open("POST", u.route(last), body, nil)
	require.NoError(u.t, err)
	u.t.Cleanup(func() { _ = resp.Body.Close() })
	require.Equal(u.t, http.StatusOK, resp.StatusCode, resp.Header)
	return events{u.t, resp.Body}
}

// until returns the events up to one of a name, or the end, as a list of {name: payload}.
func (e events) until(last string) doc {
	var all []string
	for {
		m, err := eventstream.Read(e, 1<<20)
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(e.t, err)
		var chunk struct{ Bytes []byte }
		if json.Unmarshal(m.Payload, &chunk) == nil && chunk.Bytes != nil {
			m.Payload = chunk.Bytes
		}
		name := m.Headers[1].Value
		if all = append(all, fmt.Sprintf("{%q:%s}", name, m.Payload)); name == last {
			break
		}
	}
	return doc("[" + strings.Join(all, ",") + "]")
}

const (
	names    = "[].keys(@)[]"
	streamed = "join('|', [].contentBlockDelta.delta.text)"
)

// paused returns a stream whose first token has arrived, and whose engine waits for SIGUSR1.
func (u *user) paused() events {
	s := u.stream("converse-stream", saying("wait over"))
	require.Equal(u.t, "wait ", s.until("contentBlockDelta").get(streamed))
	return s
}
