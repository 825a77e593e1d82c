package stacks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/apigatewayv2"
	"github.com/aws/aws-sdk-go/service/cloudformation"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/eventbridge"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/stacklab"
)

func TestParts(t *testing.T) {
	t.Parallel()
	shared, _ := startCloud(t)
	run := func(name string, test func(*testing.T, *stacklab.Lab)) {
		t.Run(name, func(t *testing.T) { test(t, stacklab.New(t, shared.Session)) })
	}
	runPairs(t, shared, readTemplate(t, "parts"))
	run("two stacks", sharedByTwoStacks)
	run("disagreement", disagreementFails)
	run("default outbound rule", defaultRuleReturns)
	run("added member", addedMemberIsDrift)
	run("added keys", addedKeysAreDrift)
	run("nested siblings", siblingsCannotDiverge)
	run("body beside routes", bodyKeepsSeparateRoutes)
}

const roleTemplate = `Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: [{Effect: Allow, Principal: {Service: lambda.amazonaws.com}, Action: "sts:AssumeRole"}]
`

func policyOn(id, role, effect string) string {
	return fmt.Sprintf(`  %s:
    Type: AWS::IAM::Policy
    Properties:
      PolicyName: shared
      Roles: [%s]
      PolicyDocument: {Version: "2012-10-17", Statement: [{Effect: %s, Action: "s3:*", Resource: "*"}]}
`, id, role, effect)
}

func sharedByTwoStacks(t *testing.T, lab *stacklab.Lab) {
	base := lab.Create("base", roleTemplate)
	role := base.PhysicalID("Role")
	policies := func() []*string {
		return must(iam.New(lab.Session).ListRolePolicies(&iam.ListRolePoliciesInput{RoleName: &role}))(t).PolicyNames
	}
	first := lab.Create("first", "Resources:\n"+policyOn("Policy", role, "Deny"))
	rival := lab.CreateExpecting("ROLLBACK_COMPLETE", "rival", "Resources:\n"+policyOn("Policy", role, "Allow"))
	assert.Contains(t, rival.Failures(), "is also declared by resource Policy of stack first")
	first.NoDrift()

	second := lab.Create("second", "Resources:\n"+policyOn("Policy", role, "Deny"))
	first.Delete()
	second.NoDrift()
	second.Delete()
	assert.Empty(t, policies(), "the last owner removes it")

	base.Update(roleTemplate + policyOn("A", "!Ref Role", "Deny"))
	base.Update(roleTemplate + strings.Replace(policyOn("A", "!Ref Role", "Deny"), "shared", "Shared", 1))
	assert.Equal(t, []*string{new("Shared")}, policies(), "the case of a policy's name matters")

	// Both owners leave in one update.
	base.Update(roleTemplate + policyOn("A", "!Ref Role", "Deny") + policyOn("B", "!Ref Role", "Deny"))
	base.Update(roleTemplate)
	assert.Empty(t, policies())
}

func disagreementFails(t *testing.T, lab *stacklab.Lab) {
	body := roleTemplate + policyOn("Old", "!Ref Role", "Deny")
	stack := lab.Create("disagreement", body)
	stack.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", body+policyOn("New", "!Ref Role", "Allow"))
	const reason = `New CREATE_FAILED: The policy shared of role \S+ is also declared by resource Old`
	assert.Regexp(t, reason, stack.Failures())
	stack.NoDrift()

	retained := body + policyOn("New", "!Ref Role", "Allow") + "    DeletionPolicy: Retain\n"
	stack.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", retained)
	stack.NoDrift()

	noRollback := func(in *cloudformation.CreateStackInput) { in.DisableRollback = new(true) }
	for range 2 {
		stack.UpdateExpecting("UPDATE_FAILED", body+policyOn("New", "!Ref Role", "Allow"), noRollback)
	}
	stack.Update(body)
	stack.NoDrift()

	remove := &iam.DeleteRolePolicyInput{RoleName: new(stack.PhysicalID("Role")), PolicyName: new("shared")}
	must(iam.New(lab.Session).DeleteRolePolicy(remove))(t)
	assert.Contains(t, stack.Drifts(), "Old")
}

func defaultRuleReturns(t *testing.T, lab *stacklab.Lab) {
	d := stacklab.Decode(t, `Resources:
  Vpc: {Type: "AWS::EC2::VPC", Properties: {CidrBlock: 10.0.0.0/16}}
  Group: {Type: "AWS::EC2::SecurityGroup", Properties: {GroupDescription: web, VpcId: !Ref Vpc}}`)
	stack := lab.Create("outbound", d.String())
	outbound := func() []*ec2.IpPermission {
		in := &ec2.DescribeSecurityGroupsInput{GroupIds: []*string{new(stack.PhysicalID("Group"))}}
		return must(ec2.New(lab.Session).DescribeSecurityGroups(in))(t).SecurityGroups[0].IpPermissionsEgress
	}
	before := outbound()
	require.NotEmpty(t, before)
	rule := func(properties string) any {
		const start = "Type: AWS::EC2::SecurityGroupEgress\nProperties: {GroupId: !Ref Group, "
		return stacklab.Decode(t, start+properties+"}")
	}
	narrow := rule("IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8")
	stack.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", d.With("Rule", narrow).FailingAfter("Rule").String())
	assert.Equal(t, before, outbound())
	all := rule("IpProtocol: -1, CidrIp: 0.0.0.0/0")
	stack.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", d.With("Rule", all).FailingAfter("Rule").String())
	assert.Equal(t, before, outbound())
	both := d.With("A", narrow).With("B", all)
	stack.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", both.FailingAfter("A", "B").String())
	assert.Equal(t, before, outbound())
}

func addedMemberIsDrift(t *testing.T, lab *stacklab.Lab) {
	stack := lab.Create("drift", roleTemplate)
	must(iam.New(lab.Session).UpdateAssumeRolePolicy(&iam.UpdateAssumeRolePolicyInput{
		RoleName: new(stack.PhysicalID("Role")),
		PolicyDocument: new(`{"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole",
			"Principal": {"Service": "lambda.amazonaws.com", "AWS": "*"}}]}`),
	}))(t)
	require.Contains(t, stack.Drifts(), "Role")
	difference := stack.Drifts()["Role"].PropertyDifferences[0]
	assert.Equal(t, "ADD", *difference.DifferenceType)
	assert.Contains(t, *difference.PropertyPath, "/Principal/AWS")
}

func addedKeysAreDrift(t *testing.T, lab *stacklab.Lab) {
	stack := lab.Create("keys", roleTemplate+`  Rule:
    Type: AWS::Events::Rule
    Properties: {Name: keys, EventPattern: {source: [shop]}}
  Function:
    Type: AWS::Lambda::Function
    Properties:
      Role: !GetAtt Role.Arn
      Runtime: python3.13
      Handler: index.handler
      Code: {ZipFile: pass}
      Environment: {Variables: {DECLARED: a}}
`)
	stack.NoDrift()
	pattern := `{"source": ["shop"], "detail-type": ["order"]}`
	must(eventbridge.New(lab.Session).PutRule(&eventbridge.PutRuleInput{Name: new("keys"), EventPattern: &pattern}))(t)
	must(lambda.New(lab.Session).UpdateFunctionConfiguration(&lambda.UpdateFunctionConfigurationInput{
		FunctionName: new(stack.PhysicalID("Function")),
		Environment:  &lambda.Environment{Variables: map[string]*string{"DECLARED": new("a"), "ADDED": new("b")}},
	}))(t)
	drifts := stack.Drifts()
	for id, path := range map[string]string{
		"Rule": "/EventPattern/detail-type", "Function": "/Environment/Variables/ADDED",
	} {
		require.Contains(t, drifts, id)
		assert.Equal(t, path, *drifts[id].PropertyDifferences[0].PropertyPath)
	}
}

func siblingsCannotDiverge(t *testing.T, lab *stacklab.Lab) {
	child := "Parameters: {Role: {Type: String}, Effect: {Type: String}}\nResources:\n" +
		policyOn("Policy", "!Ref Role", "!Ref Effect")
	url := uploadTemplate(lab, "siblings", child)
	parent := func(first, second string) string {
		const nested = "  %s: {Type: 'AWS::CloudFormation::Stack', DependsOn: %s, Properties: " +
			"{TemplateURL: %q, Parameters: {Role: !Ref Role, Effect: %s}}}\n"
		return roleTemplate + fmt.Sprintf(nested, "A", "Role", url, first) + fmt.Sprintf(nested, "B", "A", url, second)
	}
	stack := lab.Create("siblings", parent("Deny", "Deny"))
	a, b := lab.Stack(stack.PhysicalID("A")), lab.Stack(stack.PhysicalID("B"))
	stack.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", parent("Allow", "Deny"))
	assert.Contains(t, stack.Failures(), "now with different content")
	a.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", "", stacklab.Parameter("Effect", "Allow"))
	b.NoDrift()

	stack.Update(parent("Allow", "Allow"))
	a.NoDrift()
	b.NoDrift()
}

func bodyKeepsSeparateRoutes(t *testing.T, lab *stacklab.Lab) {
	const api = `Resources:
  Api:
    Type: AWS::ApiGatewayV2::Api
    Properties: {Body: {openapi: 3.0.1, info: {title: %s}}}
`
	const route = `  Route: {Type: "AWS::ApiGatewayV2::Route", Properties: {ApiId: !Ref Api, RouteKey: GET /separate}}`
	stack := lab.Create("body", fmt.Sprintf(api, "first")+route)
	stack.UpdateExpecting("UPDATE_ROLLBACK_COMPLETE", fmt.Sprintf(api, "second")+route)
	assert.Contains(t, stack.Failures(), "would delete resource Route")
	stack.NoDrift()

	apis := apigatewayv2.New(lab.Session)
	get := &apigatewayv2.GetApiInput{ApiId: new(stack.PhysicalID("Api"))}
	const withCORS = `Resources:
  Api:
    Type: AWS::ApiGatewayV2::Api
    Properties: {Body: {openapi: 3.0.1, info: {title: first}}, CorsConfiguration: {AllowOrigins: ["*"]}}
`
	stack.Update(withCORS + route)
	assert.NotNil(t, must(apis.GetApi(get))(t).CorsConfiguration)
	stack.NoDrift()

	stack.Update(fmt.Sprintf(api, "second"))
	assert.Equal(t, "second", *must(apis.GetApi(get))(t).Name)
}
