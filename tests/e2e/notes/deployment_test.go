package notes

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/hostlab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
)

var slowResource = regexp.MustCompile(`\S+: \w+ complete after (\d+m)?\d\d+s`)

type output[T any] struct {
	Value T `json:"value"`
}

// outputs are the outputs of the example's Terraform configuration.
type outputs struct {
	URL          output[string]            `json:"url"`
	LoadBalancer output[string]            `json:"load_balancer"`
	Repository   output[string]            `json:"repository"`
	Environment  output[map[string]string] `json:"environment"`
}

// deployment is a user's shell in a copy of the example's Terraform directory.
type deployment struct {
	outputs
	t    *testing.T
	node *cloud.Node
	root string
	dir  string
	env  []string
	// host is the start of a command line that runs on another host than the test's.
	host []string
}

func newDeployment(t *testing.T, lab *machinelab.Lab) *deployment {
	d := &deployment{t: t, node: lab.Nodes[0], root: elblab.Try(process.Root()).Must(t), dir: t.TempDir()}
	require.NoError(t, os.CopyFS(d.dir, os.DirFS(filepath.Join(d.root, "examples", "notes", "terraform"))))
	hostlab.Isolate(t)
	hostlab.InstallDnsmasq(t)

	home := t.TempDir()
	tools := filepath.Join(d.root, ".tools", "bin")
	require.NoError(t, os.Symlink(filepath.Join(tools, "aws2"), filepath.Join(home, "aws")))
	// The override replaces "terraform init", which would download the provider.
	override := fmt.Sprintf("provider_installation {\n dev_overrides { \"hashicorp/aws\" = %q }\n}\n", tools)
	config := filepath.Join(home, "terraform.tfrc")
	require.NoError(t, os.WriteFile(config, []byte(override), 0o600))
	d.env = append(process.CleanEnv(),
		"HOME="+home,
		"PATH="+strings.Join([]string{home, filepath.Dir(binary), tools, os.Getenv("PATH")}, ":"),
		"TF_CLI_CONFIG_FILE="+config,
		"CHECKPOINT_DISABLE=1",
		"TF_CLI_ARGS=-no-color",
	)
	t.Cleanup(d.explainFailure)
	return d
}

// try runs a script with no other settings than those of "spinifex env".
func (d *deployment) try(script string) (stdout string, err error) {
	setup := fmt.Sprintf(`eval "$(spinifex env --config %q)"`, d.node.ConfigFile())
	return d.bash(d.host, setup, script, "")
}

// bash runs a script on a host, after some setup. The error has the script and the end of its output.
func (d *deployment) bash(host []string, setup, script, stdin string) (stdout string, err error) {
	line := slices.Concat(host, []string{"bash", "-euo", "pipefail", "-c", setup + "\n" + script})
	cmd := exec.Command(line[0], line[1:]...)
	var stderr strings.Builder
	cmd.Dir = d.dir
	cmd.Env = d.env
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		const tailBytes = 4000 // a whole plan would push the error out of the test's message
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out[max(0, len(out)-tailBytes):], stderr.String())
	}
	return strings.TrimSpace(string(out)), err
}

func (d *deployment) shell(script string) string {
	d.t.Helper()
	return elblab.Try(d.try(script)).Must(d.t)
}

func (d *deployment) terraform(args string) {
	d.t.Helper()
	start := time.Now()
	// The provider retries some errors for much longer than the test may take.
	out := d.shell("timeout --signal=INT --kill-after=20 600 terraform " + args)
	d.t.Logf("terraform %s: %s\n%s", args, time.Since(start).Round(time.Second),
		strings.Join(slowResource.FindAllString(out, -1), "\n"))
}

func (d *deployment) readOutputs() {
	require.NoError(d.t, json.Unmarshal([]byte(d.shell("terraform output -json")), &d.outputs))
}

func (d *deployment) pushImage() {
	d.readOutputs()
	d.shell(fmt.Sprintf(`skopeo copy --dest-creds "AWS:$(aws ecr get-login-password)" docker-archive:%s docker://%s:v1`,
		buildImage(d.t, d.root), d.Repository.Value))
}

func (d *deployment) explainFailure() {
	if !d.t.Failed() {
		return
	}
	d.t.Log(d.try("aws ecs describe-services --cluster notes --services notes --query 'services[].events[:10].message'"))
	d.t.Log(d.try("aws logs tail /ecs/notes | tail -n 40"))
}
