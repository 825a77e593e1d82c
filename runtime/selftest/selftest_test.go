package selftest

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/runtime/status"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestRunChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		returns := func(err error) func(*session, context.Context, *target) error {
			return func(_ *session, ctx context.Context, _ *target) error {
				return await(ctx, func() error { return err })
			}
		}
		s := &session{Options: Options{Timeout: time.Minute, Only: []string{"hangs", "works", "absent", "broken"}}}
		nodes := []status.NodeStatus{{Node: "n2", Up: true, Drained: true}, {Node: "n1", Up: true}}
		s.targets = mergeTargets(nodes, []machinesapi.Node{{Name: "n3"}}, "n1")
		results := s.runChecks(t.Context(), []check{
			{"hangs", returns(pending("still starting")), "general"},
			{"works", returns(nil), "general"},
			{"unselected", nil, ""},
			{"absent", returns(skip("no runc")), "general"},
			{"broken", returns(during("step", withRemedy(errors.New("two\nlines"), "specific"))), "general"},
		})
		require.Len(t, results, 12)
		assert.Equal(t, []Result{
			{"n1", "hangs", Failed, "timed out after 1m0s: still starting",
				"on a slow host, raise --timeout; otherwise general", 60_000},
			{"n1", "works", Passed, "", "", 0},
			{"n1", "absent", Skipped, "no runc", "", 0},
			{"n1", "broken", Failed, "step: two; lines", "specific", 0},
			{"n2", "hangs", Skipped, "the node is drained", "", 0},
		}, results[:5])
		assert.Equal(t, Failed, results[9].Status, "a node that is known only by its silent agent")
	})
}

func TestOptions_Validate(t *testing.T) {
	assert.NoError(t, Options{Timeout: time.Minute, Only: Names()}.Validate())
	assert.ErrorContains(t, Options{Timeout: time.Minute, Only: []string{"tasks"}}.Validate(), "one of object, ")
	assert.ErrorContains(t, Options{}.Validate(), "--timeout")
}

func TestNeedsDeletion(t *testing.T) {
	expires := time.Now()
	assert.True(t, needsDeletion(operator.Account{Name: accountName, Expires: expires}))
	assert.False(t, needsDeletion(operator.Account{Name: accountName}))
	assert.False(t, needsDeletion(operator.Account{Name: "other", Expires: expires}))
	assert.False(t, needsDeletion(operator.Account{Name: accountName, Expires: expires, State: "deleted"}))
}

func TestDialAddress(t *testing.T) {
	for _, c := range []struct {
		local                 bool
		cluster, listen, want string
	}{
		{true, "", "127.0.0.1:53", "127.0.0.1:53"},
		{true, "", ":53", "127.0.0.1:53"},
		{false, "10.0.0.2:6222", "10.1.0.2:53", "10.1.0.2:53"},
		{false, "[fd00::2]:6222", "[::]:53", "[fd00::2]:53"},
		{false, "127.0.0.12:6222", "127.0.0.12:53", "127.0.0.12:53"},
		{false, "10.0.0.2:6222", "127.0.0.1:53", ""},
		{false, "", "0.0.0.0:53", ""},
		{false, "10.0.0.2:6222", "", ""},
	} {
		n := target{local: c.local, NodeStatus: status.NodeStatus{Address: c.cluster, Roles: []string{"dns"}}}
		got, err := n.dialAddress(node.RoleDNS, c.listen)
		assert.Equal(t, c.want, got, c)
		assert.Equal(t, c.want == "", isSkip(err), c)
	}
}

func TestClient_RepeatsOnlyTransientFailures(t *testing.T) {
	responses := []string{
		`<Error><Code>RequestLimitExceeded</Code></Error>`,
		`<Error><Message>Not available until every node is upgraded.</Message></Error>`,
		`<Error><Code>Invalid</Code><Message>no &#39;x&#39;</Message></Error>`,
		`{"__type":"Denied","message":"not you"}`,
		`{"message":"Queues can be created once every node of the cloud has been upgraded."}`,
	}
	var calls atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, responses[calls.Add(1)-1])
	}))
	defer server.Close()
	c := client{http: server.Client(), endpoint: server.URL}
	assert.EqualError(t, c.query(t.Context(), "ec2", "CreateVpc", nil, nil), "CreateVpc: Invalid: no 'x'")
	assert.EqualError(t, c.call(t.Context(), "ecs", "StartTask", nil, nil), "StartTask: Denied: not you")
	c.upgrading = true
	assert.True(t, isSkip(c.call(t.Context(), "sqs", "CreateQueue", nil, nil)))
	assert.IsType(t, pendingError{}, c.responseError(&http.Response{StatusCode: http.StatusServiceUnavailable}, nil))
}

func TestGuestProgram_IsStrict(t *testing.T) {
	lint := exec.Command(perlPath, "-Mstrict", "-wc", "guest.pl")
	lint.Env = []string{"LC_ALL=C"}
	output, err := lint.CombinedOutput()
	assert.NoError(t, err)
	assert.Equal(t, "guest.pl syntax OK\n", string(output))
}

func TestBuildRootFS_IsSmallAndReproducible(t *testing.T) {
	first, err := buildRootFS(t.Context())
	require.NoError(t, err)
	second, err := buildRootFS(t.Context())
	require.NoError(t, err)
	assert.Equal(t, digestOf(first), digestOf(second))
	assert.Less(t, len(first), 16<<20)
}

func TestManual_ListsEveryCheck(t *testing.T) {
	page, err := os.ReadFile("../../docs/ops/selftest.md")
	require.NoError(t, err)
	for _, name := range Names() {
		assert.Contains(t, string(page), "\n| `"+name+"` |")
	}
}
