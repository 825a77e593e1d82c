package autoscaling

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// providerVersion is the one that scripts/tool-install installs.
const providerVersion = "6.46.0"

var configuration = flag.String("configuration", "testdata", "the `directory` that TestTerraform applies")

func TestTerraform(t *testing.T) {
	testkit.RequireFull(t)
	node := machinelab.Start(t, machinelab.Options{Binary: binary}).Nodes[0]
	u := newUser(t, node, importImage(t, node))

	dir, plugins := t.TempDir(), t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(*configuration)))
	for _, registry := range []string{"registry.opentofu.org", "registry.terraform.io"} {
		folder := filepath.Join(plugins, registry, "hashicorp", "aws", providerVersion, "linux_"+runtime.GOARCH)
		require.NoError(t, os.MkdirAll(folder, 0o755))
		provider := cloud.Tool(t, "terraform-provider-aws")
		require.NoError(t, os.Symlink(provider, filepath.Join(folder, "terraform-provider-aws")))
	}
	env := []string{
		"AWS_ENDPOINT_URL=" + node.Endpoint(), "AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1",
		"TF_VAR_image=" + u.image, "TF_VAR_vpc=" + *u.subnets[0].VpcId,
		`TF_VAR_subnets=["` + *u.subnets[0].SubnetId + `","` + *u.subnets[1].SubnetId + `"]`,
	}
	for _, command := range []string{
		"init -plugin-dir=" + plugins,
		"apply -auto-approve", "plan -detailed-exitcode",
		"apply -auto-approve -var changed=true", "plan -detailed-exitcode -var changed=true",
		"destroy -auto-approve -var changed=true",
	} {
		args := append(strings.Fields(command), "-no-color")
		cmd := exec.CommandContext(t.Context(), cloud.Tool(t, "terraform"), args...)
		cmd.Dir = dir
		cmd.Env = slices.Concat(process.CleanEnv(), node.Settings(), env)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "terraform %s: %s", command, out)
	}
	require.Nil(t, u.group())
	require.NotEmpty(t, u.instances())
	for _, i := range u.instances() {
		require.Equal(t, "terminated", *i.State.Name)
	}
}
