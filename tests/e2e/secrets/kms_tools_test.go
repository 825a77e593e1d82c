package secrets

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestKMSTools(t *testing.T) {
	testkit.RequireFull(t)
	node := cloud.Start(t, cloud.Options{Binary: binary})

	t.Run("Sops", func(t *testing.T) {
		c := kms.New(node.Session())
		key := newKey(t, c)
		sops := fmt.Sprintf("cd %q && AWS_EC2_METADATA_DISABLED=true %q --disable-version-check",
			t.TempDir(), cloud.Tool(t, "sops"))
		const encrypt = ` --encrypt --kms %s --encryption-context app:web --input-type json --output-type json ` +
			`/dev/stdin <<<'{"password":"s3cret"}' | tee secret.json`
		encrypted := node.Shell("set -o pipefail; " + sops + fmt.Sprintf(encrypt, *key))
		require.Zero(t, encrypted.Status, encrypted.Stderr)
		assert.NotContains(t, encrypted.Stdout, "s3cret")
		assert.JSONEq(t, `{"password":"s3cret"}`, node.Shell(sops+" --decrypt secret.json").Stdout)
		setKeyEnabled(t, c, key, false)
		assert.Contains(t, node.Shell(sops+" --decrypt secret.json").Stderr, "DisabledException")
	})

	t.Run("Terraform", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS("testdata")))
		// The override replaces "terraform init", which would download the provider.
		providers := filepath.Dir(cloud.Tool(t, "terraform-provider-aws"))
		override := fmt.Sprintf("provider_installation {\n dev_overrides { \"hashicorp/aws\" = %q }\n}\n", providers)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "tfrc"), []byte(override), 0o600))
		const settings = "TF_CLI_CONFIG_FILE=tfrc CHECKPOINT_DISABLE=1 AWS_EC2_METADATA_DISABLED=true"
		terraform := fmt.Sprintf("cd %q && %s %q ", dir, settings, cloud.Tool(t, "terraform"))
		for _, command := range []string{"apply -auto-approve", "plan -detailed-exitcode", "destroy -auto-approve"} {
			ran := node.Shell(terraform + command + " -no-color")
			require.Zero(t, ran.Status, "terraform %s: %s%s", command, ran.Stdout, ran.Stderr)
		}
	})
}
