package api

import (
	"testing"

	sdk "github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/cloud"
)

const denied = "AccessDeniedException"

func testAccess(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n)
	in := f.input("web")
	in.Role = f.createRole("instances", "ec2.amazonaws.com", "*")
	assert.ErrorContains(t, errOf(f.CreateFunction(in)), "cannot be assumed by Lambda")
	in.Role = f.role
	withoutPassRole := f.user("developer", `{"Effect":"Allow","Action":"lambda:*","Resource":"*"}`)
	assert.ErrorContains(t, errOf(withoutPassRole.CreateFunction(in)), "iam:PassRole")
	in.Tags = map[string]*string{"team": new("web")}
	in.Publish = new(true)
	arn := must(f.CreateFunction(in))(t).FunctionArn
	other := must(f.CreateFunction(f.input("db")))(t).FunctionArn
	change := &sdk.UpdateFunctionConfigurationInput{FunctionName: arn, Role: f.role}
	assert.ErrorContains(t, errOf(withoutPassRole.UpdateFunctionConfiguration(change)), "iam:PassRole")

	team := f.user("team", `{"Effect":"Allow","Action":"lambda:*","Resource":"*",
		"Condition":{"StringEquals":{"aws:ResourceTag/team":"web"}}}`)
	must(team.GetFunction(&sdk.GetFunctionInput{FunctionName: new("web:1")}))(t)
	assert.ErrorContains(t, errOf(team.GetFunction(&sdk.GetFunctionInput{FunctionName: other})), denied)

	// A permission on one version does not reach the whole function.
	version := f.user("version", `{"Effect":"Allow","Action":"lambda:*","Resource":"`+*arn+`:1"}`)
	assert.ErrorContains(t, errOf(version.DeleteFunction(&sdk.DeleteFunctionInput{FunctionName: arn})), denied)
	throttle := &sdk.PutFunctionConcurrencyInput{FunctionName: new("web:1"), ReservedConcurrentExecutions: new(int64)}
	assert.ErrorContains(t, errOf(version.PutFunctionConcurrency(throttle)), "applies to a whole function")

	guarded := f.user("guarded", `{"Effect":"Allow","Action":"lambda:*","Resource":"*"},
		{"Effect":"Deny","Action":"lambda:Update*","Resource":"`+*arn+`"}`)
	code := &sdk.UpdateFunctionCodeInput{FunctionName: new("web:$LATEST"), ZipFile: in.Code.ZipFile}
	assert.ErrorContains(t, errOf(guarded.UpdateFunctionCode(code)), denied)
	change = &sdk.UpdateFunctionConfigurationInput{FunctionName: code.FunctionName}
	assert.ErrorContains(t, errOf(guarded.UpdateFunctionConfiguration(change)), denied)

	private := f.user("private", `{"Effect":"Allow","Action":"lambda:*","Resource":"*",
		"Condition":{"StringEquals":{"lambda:FunctionUrlAuthType":"AWS_IAM"}}}`)
	url := &sdk.CreateFunctionUrlConfigInput{FunctionName: arn, AuthType: new("NONE")}
	assert.ErrorContains(t, errOf(private.CreateFunctionUrlConfig(url)), denied)
	url.AuthType = new("AWS_IAM")
	must(private.CreateFunctionUrlConfig(url))(t)
	must(private.DeleteFunctionUrlConfig(&sdk.DeleteFunctionUrlConfigInput{FunctionName: arn}))(t)
}

// testSharing checks that another account can use a function or a layer only as far as its policy allows.
func testSharing(t *testing.T, n *cloud.Node) {
	owner := newFixture(t, n.As(t, n.CreateAccount("owner")))
	guest := newFixture(t, n.As(t, n.CreateAccount("guest")))
	in := owner.input("shared")
	in.Publish = new(true)
	arn := must(owner.CreateFunction(in))(t).FunctionArn
	get := &sdk.GetFunctionInput{FunctionName: arn, Qualifier: new("1")}
	assert.ErrorContains(t, errOf(guest.GetFunction(get)), denied)
	must(owner.AddPermission(&sdk.AddPermissionInput{
		FunctionName: arn, Qualifier: get.Qualifier, StatementId: new("guest"),
		Action: new("lambda:GetFunction"), Principal: &guest.node.Account,
	}))(t)
	must(guest.GetFunction(get))(t)
	assert.ErrorContains(t, errOf(guest.GetFunction(&sdk.GetFunctionInput{FunctionName: arn})), denied)
	assert.ErrorContains(t, errOf(guest.ListTags(&sdk.ListTagsInput{Resource: arn})), denied)

	content := &sdk.LayerVersionContentInput{ZipFile: zipOf(t, "lib", nil)}
	layer := must(owner.PublishLayerVersion(&sdk.PublishLayerVersionInput{LayerName: new("lib"), Content: content}))(t)
	in = guest.input("user")
	in.Layers = []*string{layer.LayerVersionArn}
	assert.ErrorContains(t, errOf(guest.CreateFunction(in)), denied)
	must(owner.AddLayerVersionPermission(&sdk.AddLayerVersionPermissionInput{
		LayerName: layer.LayerArn, VersionNumber: layer.Version, StatementId: new("guest"),
		Action: new("lambda:GetLayerVersion"), Principal: &guest.node.Account,
	}))(t)
	assert.Len(t, must(guest.CreateFunction(in))(t).Layers, 1)
	remove := &sdk.DeleteLayerVersionInput{LayerName: layer.LayerArn, VersionNumber: layer.Version}
	assert.ErrorContains(t, errOf(guest.DeleteLayerVersion(remove)), denied)
}
