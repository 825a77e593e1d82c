package clients

import (
	"testing"

	"github.com/aws/aws-sdk-go/service/dynamodb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/terraformlab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func newShell(t *testing.T) *terraformlab.Shell {
	testkit.RequireFull(t)
	return terraformlab.New(t, cloud.Start(t, cloud.Options{Binary: binary}), binary, "testdata/terraform")
}

// Each program checks its own results.
func TestLibraries(t *testing.T) {
	shell := newShell(t)
	shell.Dir = "testdata"
	shell.Env = append(shell.Env, "TOOLS="+shell.Root+"/.tools")
	for name, command := range map[string]string{
		"PynamoDB":   `"$TOOLS/pynamodb/bin/python" -B python/models.py`,
		"Powertools": `"$TOOLS/pynamodb/bin/python" -B python/payments.py`,
		"ElectroDB":  "node electrodb/shop.js",
		"Go":         `"$TOOLS/go-sdk.test"`,
		"Java":       `java -cp "$TOOLS/java-sdk/*" java/Orders.java`,
	} {
		t.Run(name, func(t *testing.T) {
			out, err := shell.Try("timeout 300 " + command)
			require.NoError(t, err)
			assert.Contains(t, out, "PASS")
		})
	}
}

func TestTerraform_Tables(t *testing.T) {
	shell := newShell(t)
	shell.Terraform("fmt -check -diff -recursive")
	for _, revision := range []string{"1", "2"} {
		shell.Env = append(shell.Env, "TF_VAR_revision="+revision, "TF_AWS_DEFAULT_TAGS_Revision="+revision)
		assert.Contains(t, shell.Terraform("apply -auto-approve"), " 0 destroyed")
		shell.Terraform("plan -detailed-exitcode")
	}
	shell.Terraform("destroy -auto-approve -refresh=false")
	assert.Empty(t, testkit.Must(dynamodb.New(shell.Node.Session()).ListTables(nil))(t).TableNames)
}

func TestTerraform_StateLocking(t *testing.T) {
	shell := newShell(t)
	shell.Dir += "/locking"
	shell.Node.Send("s3", "PUT", "/state", "", "")
	client := dynamodb.New(shell.Node.Session())
	testkit.Must(client.CreateTable(&dynamodb.CreateTableInput{
		TableName: new("locks"), BillingMode: new("PAY_PER_REQUEST"),
		AttributeDefinitions: []*dynamodb.AttributeDefinition{{AttributeName: new("LockID"), AttributeType: new("S")}},
		KeySchema:            []*dynamodb.KeySchemaElement{{AttributeName: new("LockID"), KeyType: new("HASH")}},
	}))(t)
	shell.Terraform("init")
	assert.Regexp(t, `(?s)Error acquiring the state lock.*ConditionalCheckFailed.*OperationTypeApply`,
		shell.Terraform("apply -auto-approve"))
	shell.Terraform("plan -detailed-exitcode")
	items := testkit.Must(client.Scan(&dynamodb.ScanInput{TableName: new("locks")}))(t).Items
	require.Len(t, items, 1, "the lock is released, and the state's digest remains")
	assert.Equal(t, "state/app-md5", *items[0]["LockID"].S)
}
