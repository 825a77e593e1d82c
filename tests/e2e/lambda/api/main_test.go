package api

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go/service/iam"
	sdk "github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var binary string

// addedRuntime is served only through a setting. Nothing pulls its image, because no function of it runs.
const addedRuntime = "ruby3.3"

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestAPI(t *testing.T) {
	env := []string{
		"SPINIFEX_QUOTA_MODE=enforce",
		"SPINIFEX_LAMBDA_RUNTIME_IMAGES=" + addedRuntime + "=registry.invalid/ruby:3.3",
	}
	n := cloud.Start(t, cloud.Options{Binary: binary, TTL: "3s", Env: env})
	t.Run("restore", func(t *testing.T) { testRestore(t, n) })
	t.Run("accounts", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *cloud.Node){
			"tour": testTour, "code": testCode, "access": testAccess, "kms": testKMS, "vpc": testVPC,
		} {
			key := n.CreateAccount(name)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, n.As(t, key))
			})
		}
	})
	t.Run("sharing", func(t *testing.T) { testSharing(t, n) })
	t.Run("quotas", func(t *testing.T) { testQuotas(t, n) })
}

func must[T any](out T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return out
	}
}

func errOf[T any](_ T, err error) error { return err }

func policy(statements string) *string {
	return new(`{"Version":"2012-10-17","Statement":[` + statements + `]}`)
}

// fixture has the client of one account, and a role that may do everything.
type fixture struct {
	*sdk.Lambda
	t    *testing.T
	node *cloud.Node
	role *string
}

func newFixture(t *testing.T, n *cloud.Node, toured ...string) *fixture {
	f := &fixture{Lambda: sdk.New(n.CheckedSession(t, "lambda", toured...)), t: t, node: n}
	f.role = f.createRole("functions", "lambda.amazonaws.com", "*")
	return f
}

func (f *fixture) createRole(name, service, action string) *string {
	client := iam.New(f.node.Session())
	trust := fmt.Sprintf(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":%q}}`, service)
	role := must(client.CreateRole(&iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: policy(trust)}))(f.t)
	allow := policy(fmt.Sprintf(`{"Effect":"Allow","Action":%q,"Resource":"*"}`, action))
	must(client.PutRolePolicy(&iam.PutRolePolicyInput{RoleName: &name, PolicyName: &name, PolicyDocument: allow}))(f.t)
	return role.Role.Arn
}

// user returns the client of a new user.
func (f *fixture) user(name, statements string) *sdk.Lambda {
	client := iam.New(f.node.Session())
	must(client.CreateUser(&iam.CreateUserInput{UserName: &name}))(f.t)
	allow := &iam.PutUserPolicyInput{UserName: &name, PolicyName: &name, PolicyDocument: policy(statements)}
	must(client.PutUserPolicy(allow))(f.t)
	key := must(client.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: &name}))(f.t).AccessKey
	as := cloud.Key{Account: f.node.Account, ID: *key.AccessKeyId, Secret: *key.SecretAccessKey}
	return sdk.New(f.node.As(f.t, as).Session())
}

func (f *fixture) input(name string) *sdk.CreateFunctionInput {
	return &sdk.CreateFunctionInput{
		FunctionName: &name,
		Role:         f.role,
		Runtime:      new("provided.al2023"),
		Handler:      new("bootstrap"),
		Code:         &sdk.FunctionCode{ZipFile: zipOf(f.t, "bootstrap", []byte(name))},
	}
}

func zipOf(t *testing.T, name string, content []byte) []byte {
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	file := must(archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store}))(t)
	must(file.Write(content))(t)
	require.NoError(t, archive.Close())
	return buffer.Bytes()
}

func download(t *testing.T, n *cloud.Node, link string, status int) []byte {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: n.TLS(), DisableKeepAlives: true}}
	response := must(client.Get(link))(t)
	defer response.Body.Close()
	require.Equal(t, status, response.StatusCode)
	return must(io.ReadAll(response.Body))(t)
}
