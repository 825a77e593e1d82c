package s3

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

// exportKeys gives a script the keys themselves, so that its client does not search for any.
func (b *bucket) exportKeys() string {
	keys, err := b.Config.Credentials.Get()
	require.NoError(b.t, err)
	return fmt.Sprintf("unset AWS_PROFILE; export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\n",
		keys.AccessKeyID, keys.SecretAccessKey)
}

func cliCopiesAndSyncs(t *testing.T, b *bucket) {
	b.writeTree(14)
	b.writeFile("tree/in parts", random(9<<20))
	b.writeFile("tree/0-0", []byte("sorts before the directory 0"))
	b.sh(`find tree -type f -exec touch -d yesterday {} +
		aws s3 mb s3://original
		aws s3 sync tree s3://original`)
	assert.Empty(t, b.sh(`aws s3 sync tree s3://original --page-size 3 --delete`), "a second sync has nothing to do")
	b.sh(`aws s3 cp --recursive s3://original s3://$BUCKET`)
	assert.Contains(t, b.script(`aws s3 rb s3://original`).Stderr, "BucketNotEmpty")
	b.sh(`aws s3 rb --force s3://original
		aws s3 sync s3://$BUCKET back
		diff -r tree back`)
	buckets := b.sh(`aws s3 ls`)
	assert.Contains(t, buckets, *b.name)
	assert.NotContains(t, buckets, "original")

	resp, err := b.Config.HTTPClient.Get(strings.TrimSpace(b.sh(`aws s3 presign s3://$BUCKET/0-0`)))
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	assert.Equal(t, "sorts before the directory 0", string(body))
}

// boto3Python returns a shell word for a Python that has a current boto3.
func boto3Python(t *testing.T) string {
	t.Helper()
	root, err := process.Root()
	require.NoError(t, err)
	return fmt.Sprintf(`"$(%q)"`, root+"/scripts/boto3-python")
}

func boto3UploadsInParts(t *testing.T, b *bucket) {
	require.NoError(t, os.CopyFS(b.dir, os.DirFS("testdata")))
	assert.Contains(t, b.sh(boto3Python(t)+" multipart.py"), "OK")
}

func rcloneChecksATree(t *testing.T, b *bucket) {
	files := sized(150, 10_000)
	b.writeTree(files - 1)
	b.writeFile("tree/in parts", random(6<<20))
	rclone := b.exportKeys() + fmt.Sprintf(`%q --config /dev/null --s3-provider Other --s3-env-auth \
		--s3-endpoint "$ENDPOINT" --s3-upload-cutoff 5M --transfers 16 `, cloud.Tool(t, "rclone"))
	b.sh(rclone + `copy tree :s3:$BUCKET`)
	assert.Contains(t, b.sh(rclone+`check tree :s3:$BUCKET`), fmt.Sprintf(": %d matching files", files))
	b.sh(rclone + `check --download tree :s3:$BUCKET`)

	b.put("0/plain.21", strings.Repeat("x", 21)) // of the same size
	assert.Contains(t, b.script(rclone+`check tree :s3:$BUCKET`).Stderr, ": 1 differences found")
	b.sh(rclone + `delete :s3:$BUCKET`)
	assert.Empty(t, b.keys())
}

func terraformLocksItsState(t *testing.T, b *bucket) {
	b.writeFile("main.tf", fmt.Appendf(nil, `
		terraform {
			backend "s3" {
				bucket = %q
				key = "prod/state"
				region = "us-east-1"
				endpoints = { s3 = %[2]q, sts = %[2]q, iam = %[2]q }
				use_lockfile = true
				use_path_style = true
				skip_metadata_api_check = true
			}
		}
		resource "terraform_data" "greeting" {
			input = "hello"
			# A second Terraform, while the first holds the lock.
			provisioner "local-exec" { command = "! \"$TF\" plan -no-color >second.log 2>&1" }
		}
		output "greeting" { value = terraform_data.greeting.output }
	`, *b.name, b.node.Endpoint()))
	second := b.sh(b.exportKeys() + fmt.Sprintf(`export TF=%q CHECKPOINT_DISABLE=1 TF_CLI_CONFIG_FILE=/dev/null TF_INPUT=0
		"$TF" init >/dev/null
		"$TF" apply -auto-approve >/dev/null
		"$TF" plan -detailed-exitcode >/dev/null
		cat second.log`, cloud.Tool(t, "terraform")))
	assert.Contains(t, second, "Error acquiring the state lock")
	assert.Contains(t, second, "PreconditionFailed")
	assert.Contains(t, b.get("prod/state"), `"hello"`)
	assert.Equal(t, []string{"prod/state"}, b.keys(), "the lock is released")
}
