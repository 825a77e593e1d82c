package clients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const commandTimeout = 15 * time.Minute

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary, cloud.Setup(install)) }

// install runs while the test program still has a network.
func install(ctx context.Context, dir string) error {
	if err := lambdalab.InstallTranslator(ctx); err != nil {
		return err
	}
	if !testkit.Full() {
		return lambdalab.Setup(ctx, dir, "python3.13")
	}
	root, err := process.Root()
	if err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "make", "-C", root, "stack-clients").CombinedOutput(); err != nil {
		return fmt.Errorf("install the clients: %w\n%s", err, out)
	}
	return lambdalab.Setup(ctx, dir, "python3.13", "nodejs26.x")
}

// workstation is a user's shell on the host of a cloud that runs functions.
type workstation struct {
	*stacklab.Lab
	cloud      *lambdalab.Lab
	root, home string
	// dir is the working directory, relative to the repository.
	dir string
	// profile runs before each script.
	profile string
}

func startWorkstation(t *testing.T, dir string, o machinelab.Options) *workstation {
	t.Helper()
	root, err := process.Root()
	require.NoError(t, err)
	o.Binary = binary
	cloud := lambdalab.Start(t, o)
	stacks := stacklab.New(t, cloud.Node.Session())
	return &workstation{Lab: stacks, cloud: cloud, root: root, home: t.TempDir(), dir: dir}
}

// try runs a script whose only settings for the cloud come from "spinifex env".
func (w *workstation) try(script string) (output string, err error) {
	ctx, cancel := context.WithTimeout(w.T.Context(), commandTimeout)
	defer cancel()
	const prelude = `settings=$("$0" env --config "$1"); eval "$settings"; `
	shell := []string{"bash", "-ec", prelude + w.profile + script, binary, w.cloud.Node.ConfigFile()}
	line := slices.Concat(w.cloud.Command(0), shell)
	path := []string{w.root + "/examples/cdk/node_modules/.bin", w.root + "/.tools/bin", os.Getenv("PATH")}
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir = filepath.Join(w.root, w.dir)
	cmd.WaitDelay = 5 * time.Second
	cmd.Env = []string{
		"HOME=" + w.home, "TMPDIR=" + w.home, "PATH=" + strings.Join(path, ":"), "LANG=C.UTF-8", "NO_COLOR=1",
		"CDK_DISABLE_CLI_TELEMETRY=true", "SAM_CLI_TELEMETRY=0", "AWS_EC2_METADATA_DISABLED=true",
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run is try for a script that must succeed.
func (w *workstation) run(script string) string {
	w.T.Helper()
	out, err := w.try(script)
	w.T.Logf("$ %s\n%s", script, out)
	require.NoError(w.T, err, script)
	return out
}

// cdk runs a command on an app of examples/cdk/src.
func (w *workstation) cdk(app, arguments string) string {
	w.T.Helper()
	return w.run(fmt.Sprintf(`cdk --no-notices --app "node build/%s.js" --output "$HOME/cdk.out" %s`, app, arguments))
}

// curlAPI is the start of a command that requests an API, whose ID follows.
const curlAPI = `curl -sS --fail-with-body ${AWS_CA_BUNDLE:+--cacert "$AWS_CA_BUNDLE"} $AWS_ENDPOINT_URL/_/execute-api/`

// curl returns the start of a command that requests a path of a stack's HTTP API.
func curl(stack *stacklab.Stack, path string) string {
	return curlAPI + stack.Output("ApiId") + path
}
