package alarms

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	sdk "github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var configuration = flag.String("configuration", "testdata", "the `directory` that Terraform applies")

// TestTerraform applies, updates and destroys a configuration. The provider speaks CBOR.
func TestTerraform(t *testing.T) {
	testkit.RequireFull(t)
	n := cloud.Start(t, cloud.Options{Binary: binary})
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(*configuration)))
	// The override replaces "terraform init", which would download the provider.
	tools := must(filepath.Abs("../../../.tools/bin"))(t)
	override := fmt.Sprintf("provider_installation {\n dev_overrides { \"hashicorp/aws\" = %q }\n}\n", tools)
	settings := filepath.Join(dir, "terraform.tfrc")
	require.NoError(t, os.WriteFile(settings, []byte(override), 0o600))
	env := append(process.CleanEnv(), n.Settings()...)
	env = append(env, "TF_CLI_CONFIG_FILE="+settings, "CHECKPOINT_DISABLE=1", "TF_CLI_ARGS=-no-color",
		"AWS_EC2_METADATA_DISABLED=true")
	terraform := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), filepath.Join(tools, "terraform"), args...)
		cmd.Dir = dir
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		summary := regexp.MustCompile(`Resources: .*|No changes`).FindString(string(out))
		t.Log("terraform", args[0], summary)
		return summary
	}

	terraform("get")
	assert.NotContains(t, terraform("apply", "-auto-approve"), "Resources: 0 added")
	terraform("plan", "-detailed-exitcode")
	env = append(env, "TF_VAR_revision=2", "TF_AWS_DEFAULT_TAGS_Revision=2")
	assert.Regexp(t, `Resources: 0 added, [1-9]\d* changed`, terraform("apply", "-auto-approve"))
	terraform("plan", "-detailed-exitcode")
	terraform("destroy", "-auto-approve")

	f := newFixture(t, n)
	left := must(f.DescribeAlarms(&sdk.DescribeAlarmsInput{AlarmTypes: aws.StringSlice(sdk.AlarmType_Values())}))(t)
	assert.Empty(t, left.MetricAlarms)
	assert.Empty(t, left.CompositeAlarms)
	assert.Empty(t, must(f.ListDashboards(&sdk.ListDashboardsInput{}))(t).DashboardEntries)
}
