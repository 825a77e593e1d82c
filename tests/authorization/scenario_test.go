package authorization

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/ignored"
)

// recordedCall is one call with IAM's decisions. operation has the form of an action.
type recordedCall struct {
	operation string
	decisions []aws.Permission
}

// scenario is the run of one script.
type scenario struct {
	t     *testing.T
	cloud *testCloud

	mu       sync.Mutex
	calls    map[string]recordedCall // by request ID
	masks    map[string]string
	volatile []string
	stubs    map[string]json.RawMessage
}

// request is a line that scenario.py writes.
type request struct {
	Command, Name, Value string
	Output               json.RawMessage
}

// runScenario runs a script in a new account, and returns its calls with random values masked.
func runScenario(t *testing.T, c *testCloud, python, script string) []recordedCall {
	t.Helper()
	s := &scenario{
		t: t, cloud: c, calls: map[string]recordedCall{}, stubs: map[string]json.RawMessage{},
		masks: map[string]string{c.image: "<image>"},
	}
	key := s.createAccount("<account>")
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), python, "-B", script)
	cmd.Stderr = &stderr
	cmd.Env = append(process.CleanEnv(), "PYTHONPATH=testdata", "SCENARIO_ACCOUNT="+key.Account,
		"SCENARIO_IMAGE="+c.image, "AWS_ENDPOINT_URL="+c.endpoint, "AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID="+key.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+key.Secret,
		"AWS_CONFIG_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true")
	responses := json.NewEncoder(testkit.Must(cmd.StdinPipe())(t))
	requests := json.NewDecoder(testkit.Must(cmd.StdoutPipe())(t))
	require.NoError(t, cmd.Start())
	for {
		var r request
		err := requests.Decode(&r)
		if err == io.EOF {
			break
		}
		require.NoError(t, err, "%s must not print to standard output", script)
		require.NoError(t, responses.Encode(s.serve(r)))
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &stderr)
	}
	return s.maskedCalls()
}

func (s *scenario) createAccount(mask string) iam.Credential {
	created, err := s.cloud.accounts.CreateAccount(s.t.Context(), strings.ToLower(rand.Text()), "")
	require.NoError(s.t, err)
	s.masks[created.Account] = mask
	s.cloud.observer.scenarios.Store(created.Account, s)
	return created.Credential
}

func (s *scenario) serve(r request) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r.Command {
	case "mask":
		s.masks[r.Value] = "<" + r.Name + ">"
	case "volatile":
		s.volatile = append(s.volatile, strings.ToLower(r.Name))
	case "stub":
		s.stubs[r.Name] = r.Output
	case "ignored":
		query := ignored.IgnoredQuery{Account: r.Value, Limit: ignored.MaxIgnored}
		return testkit.Must(ignored.ListIgnored(s.t.Context(), s.cloud.conn, query))(s.t)
	case "account":
		key := s.createAccount("<other-account>")
		return map[string]string{"Account": key.Account, "AccessKeyID": key.AccessKeyID, "Secret": key.Secret}
	default:
		s.t.Fatalf("unknown command %q", r.Command)
	}
	return nil
}

func (s *scenario) stubOf(operation string) json.RawMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stubs[operation]
}

func (s *scenario) record(requestID, operation string, decisions []aws.Permission) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[requestID] = recordedCall{operation, append(s.calls[requestID].decisions, decisions...)}
}

var randomID = regexp.MustCompile(`\b([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{16,})\b`)

func (s *scenario) maskedCalls() []recordedCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	var pairs []string
	longestFirst := func(a, b string) int { return cmp.Compare(len(b), len(a)) }
	for _, value := range slices.SortedFunc(maps.Keys(s.masks), longestFirst) {
		pairs = append(pairs, value, s.masks[value])
	}
	named := strings.NewReplacer(pairs...)
	mask := func(text string) string { return randomID.ReplaceAllString(named.Replace(text), "<id>") }
	calls := slices.Collect(maps.Values(s.calls))
	for _, call := range calls {
		for i, decision := range call.decisions {
			call.decisions[i].Resource = mask(decision.Resource)
			for key, values := range decision.Conditions {
				var masked []string
				for _, value := range values {
					masked = append(masked, mask(value))
				}
				slices.Sort(masked)
				if slices.Contains(s.volatile, key) {
					masked = []string{"<volatile>"}
				}
				decision.Conditions[key] = masked
			}
		}
	}
	return calls
}

// formatCalls returns the text of a golden file. It is sorted, and has no call or decision twice.
func formatCalls(calls []recordedCall) string {
	var blocks []string
	for _, call := range calls {
		var decisions []string
		for _, decision := range call.decisions {
			text := fmt.Sprintf("  %s %s\n", decision.Action, decision.Resource)
			for _, key := range slices.Sorted(maps.Keys(decision.Conditions)) {
				text += fmt.Sprintf("    %s=%s\n", key, strings.Join(decision.Conditions[key], ","))
			}
			decisions = append(decisions, text)
		}
		slices.Sort(decisions)
		blocks = append(blocks, call.operation+"\n"+strings.Join(slices.Compact(decisions), ""))
	}
	slices.Sort(blocks)
	return strings.Join(slices.Compact(blocks), "")
}
