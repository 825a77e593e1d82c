package conformance

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	allowEverything = `{"Effect":"Allow","Action":"*","Resource":"*"}`
	allowAllButKMS  = `{"Effect":"Allow","NotAction":"kms:*","Resource":"*"}`
	functionInput   = `"Role":"arn:aws:iam::$account:role/tester","Runtime":"provided.al2023","Handler":"bootstrap",
		"Environment":{"Variables":{"WORD":"hidden"}}`
	zippedCode = `"Code":{"ZipFile":"` + tinyZip + `"}`
)

// guardRig makes calls in the notation of policyRig.send.
type guardRig struct{ policyRig }

// newGuardRig creates the administrator's role "tester", which an account, Lambda and Scheduler may assume.
func newGuardRig(t *testing.T, node *cloud.Node, trusted string) guardRig {
	kept := map[string]string{"account": node.Account}
	g := guardRig{policyRig{t: t, node: node, script: script{t: t, node: node, kept: kept}}}
	trust := quotedPolicy(`{"Effect":"Allow","Action":"sts:AssumeRole",
		"Principal":{"AWS":["` + trusted + `","$account"],
		"Service":["lambda.amazonaws.com","scheduler.amazonaws.com"]}}`)
	g.ok(node, `iam CreateRole {"RoleName":"tester","AssumeRolePolicyDocument":`+trust+`}`)
	g.ok(node, `iam AttachRolePolicy {"RoleName":"tester","PolicyArn":"arn:aws:iam::aws:policy/AdministratorAccess"}`)
	return g
}

func quotedPolicy(statements ...string) string {
	return strconv.Quote(`{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`)
}

func onActions(effect string, actions ...string) string {
	return fmt.Sprintf(`{"Effect":%q,"Action":["%s"],"Resource":"*"}`, effect, strings.Join(actions, `","`))
}

func denyAllIf(condition string) string {
	return `{"Effect":"Deny","Action":"*","Resource":"*","Condition":{` + condition + `}}`
}

func (g guardRig) ok(as *cloud.Node, call string) string {
	g.t.Helper()
	got := g.send(as, call)
	require.Less(g.t, got.Status, 300, "%s: %s", call, got.Body)
	return got.Body
}

func (g guardRig) denied(as *cloud.Node, call, action string) {
	g.t.Helper()
	assert.Contains(g.t, g.send(as, call).Body, "not authorized to perform: "+action+" ", call)
}

// member returns the first text of a name in a response in JSON or XML.
func (g guardRig) member(name, body string) string {
	g.t.Helper()
	found := regexp.MustCompile(`["<]` + name + `(?:":"|>)([^"<]+)`).FindStringSubmatch(body)
	require.NotNil(g.t, found, "%s in %s", name, body)
	return found[1]
}

// assume returns a session of the role "tester" with a session policy, which is in force immediately.
func (g guardRig) assume(as *cloud.Node, statements ...string) *cloud.Node {
	body := g.ok(as, `sts AssumeRole {"RoleArn":"arn:aws:iam::$account:role/tester","RoleSessionName":"test",
		"Policy":`+quotedPolicy(statements...)+`}`)
	return g.node.As(g.t, cloud.Key{
		Account: g.node.Account, ID: g.member("AccessKeyId", body),
		Secret: g.member("SecretAccessKey", body), Token: g.member("SessionToken", body),
	})
}

// guardRails checks policies that depend on the calls that services make for a caller.
func guardRails(t *testing.T, node *cloud.Node) {
	g := newGuardRig(t, node, node.Account)
	g.script.kept["key"] = g.member("Arn", g.ok(node, `kms CreateKey {}`))
	g.ownNetwork()
	g.defaultKeys()
	g.customerKeys()
	g.tagsInResourcePolicies()
	g.masterUserSecret()
	g.otherEntrances()
}

func (g guardRig) ownNetwork() {
	const read = `secretsmanager GetSecretValue {"SecretId":"keyed"}`
	g.ok(g.node, `secretsmanager CreateSecret {"Name":"keyed","SecretString":"s","KmsKeyId":"$key",
		"ClientRequestToken":"00000000000000000000000000000001"}`)
	outside := g.assume(g.node, allowEverything,
		denyAllIf(`"NotIpAddress":{"aws:SourceIp":"192.0.2.0/24"},"Bool":{"aws:ViaAWSService":"false"}`))
	g.denied(outside, read, "secretsmanager:GetSecretValue")

	inside := g.assume(g.node, allowEverything, denyAllIf(`"NotIpAddress":{"aws:SourceIp":"127.0.0.0/8"}`))
	g.ok(inside, read)
	assert.Contains(g.t, g.ok(inside, `secretsmanager BatchGetSecretValue {"SecretIdList":["keyed"]}`), "SecretString")
	require.Equal(g.t, http.StatusOK, inside.Send("s3", "PUT", "/guard-rails", "", "").Status)
	encrypted := map[string]string{"X-Amz-Server-Side-Encryption": "aws:kms"}
	put := inside.SendWith(encrypted, "s3", "PUT", "/guard-rails/a", "text/plain", "a")
	assert.Equal(g.t, http.StatusOK, put.Status, put.Body)
	upload := g.member("UploadId", inside.SendWith(encrypted, "s3", "POST", "/guard-rails/b?uploads", "", "").Body)
	parts := "/guard-rails/b?uploadId=" + upload
	assert.Equal(g.t, http.StatusOK, inside.Send("s3", "GET", parts, "", "").Status)
	withoutKey := g.assume(g.node, allowEverything, onActions("Deny", "kms:Decrypt"))
	assert.Contains(g.t, withoutKey.Send("s3", "GET", parts, "", "").Body, "kms:Decrypt")
	g.ok(inside, `cloudformation CreateStack {"StackName":"s",
		"TemplateBody":"Resources: {Q: {Type: 'AWS::SQS::Queue'}}"}`)
	testkit.Eventually(g.t, cloud.StartTimeout, func() (bool, string) {
		body := g.ok(inside, `cloudformation DescribeStacks {"StackName":"s"}`)
		return g.member("StackStatus", body) == "CREATE_COMPLETE", body
	})
}

func (g guardRig) defaultKeys() {
	withoutKMS := g.assume(g.node, allowAllButKMS)
	deniedKMS := g.assume(g.node, allowEverything, onActions("Deny", "kms:*"))
	for _, c := range []struct{ service, write, writeAction, read string }{
		{
			"ssm", `PutParameter {"Name":"p","Type":"SecureString","Value":"hidden"}`, "kms:Encrypt",
			`GetParameter {"Name":"p","WithDecryption":true}`,
		},
		{
			"secretsmanager", `CreateSecret {"Name":"plain","SecretString":"hidden",
			"ClientRequestToken":"00000000000000000000000000000001"}`, "kms:GenerateDataKey",
			`GetSecretValue {"SecretId":"plain"}`,
		},
		{
			"lambda", `CreateFunction {"FunctionName":"plain",` + functionInput + `,` + zippedCode + `}`, "",
			`GetFunctionConfiguration {"FunctionName":"plain"}`,
		},
	} {
		if c.writeAction != "" {
			g.denied(deniedKMS, c.service+" "+c.write, c.writeAction)
		}
		g.ok(withoutKMS, c.service+" "+c.write)
		read := c.service + " " + c.read
		assert.Contains(g.t, g.ok(withoutKMS, read), "hidden")
		g.denied(deniedKMS, read, "kms:Decrypt")
		arn := g.member("Arn", g.ok(g.node, `kms DescribeKey {"KeyId":"alias/aws/`+c.service+`"}`))
		byARN := g.assume(g.node, allowEverything, `{"Effect":"Deny","Action":"kms:Decrypt","Resource":"`+arn+`"}`)
		g.denied(byARN, read, "kms:Decrypt")
	}
	g.ok(deniedKMS, `ssm GetParameter {"Name":"p"}`)
}

// customerKeys checks that each of a call's KMS permissions is necessary, and that together they suffice.
func (g guardRig) customerKeys() {
	g.ok(g.node, `sqs CreateQueue {"QueueName":"keyed","Attributes":{"KmsMasterKeyId":"$key"}}`)
	g.ok(g.node, `sns CreateTopic {"Name":"keyed"}`)
	const topic = `"TopicArn":"arn:aws:sns:us-east-1:$account:keyed"`
	g.ok(g.node, `sns SetTopicAttributes {`+topic+`,"AttributeName":"KmsMasterKeyId","AttributeValue":"$key"}`)
	g.ok(g.node, `kms PutKeyPolicy {"KeyId":"$key","Policy":`+quotedPolicy(`{"Effect":"Allow","Action":"kms:*",
		"Principal":{"AWS":"$account","Service":"logs.us-east-1.amazonaws.com"},"Resource":"*"}`)+`}`)
	for _, c := range [][2]string{
		{"kms:DescribeKey", `logs CreateLogGroup {"logGroupName":"keyed","kmsKeyId":"$key"}`},
		{"kms:DescribeKey", `logs AssociateKmsKey {"logGroupName":"keyed","kmsKeyId":"$key"}`},
		{"kms:Encrypt", `ssm PutParameter {"Name":"keyed","Type":"SecureString","Value":"v","KeyId":"$key"}`},
		{"kms:GenerateDataKey kms:Decrypt", `secretsmanager CreateSecret {"Name":"second","KmsKeyId":"$key"}`},
		{"kms:GenerateDataKey kms:Decrypt", `sqs SendMessage {"QueueUrl":"/$account/keyed","MessageBody":"m"}`},
		{"kms:GenerateDataKey kms:Decrypt", `sns Publish {` + topic + `,"Message":"m"}`},
		{"kms:Encrypt kms:CreateGrant", `lambda CreateFunction {"FunctionName":"keyed","KMSKeyArn":"$key",` +
			functionInput + `,` + zippedCode + `}`},
		{"kms:DescribeKey kms:CreateGrant", `ecr CreateRepository {"repositoryName":"keyed",
			"encryptionConfiguration":{"encryptionType":"KMS","kmsKey":"$key"}}`},
		{"kms:DescribeKey kms:CreateGrant kms:GenerateDataKeyWithoutPlaintext",
			`ec2 CreateVolume {"AvailabilityZone":"us-east-1a","Size":1,"Encrypted":true,"KmsKeyId":"$key"}`},
		{"kms:DescribeKey kms:GenerateDataKey", `scheduler CreateSchedule {"Name":"keyed","KmsKeyArn":"$key",
			"State":"DISABLED","ScheduleExpression":"rate(1 day)","FlexibleTimeWindow":{"Mode":"OFF"},
			"Target":{"Arn":"arn:aws:sqs:us-east-1:$account:keyed","RoleArn":"arn:aws:iam::$account:role/tester"}}`},
	} {
		actions := strings.Fields(c[0])
		for _, action := range actions {
			g.denied(g.assume(g.node, allowEverything, onActions("Deny", action)), c[1], action)
		}
		g.ok(g.assume(g.node, allowAllButKMS, onActions("Allow", actions...)), c[1])
	}
	assert.Contains(g.t, g.ok(g.node, `lambda GetFunctionConfiguration {"FunctionName":"keyed"}`), "hidden")
}

// tagsInResourcePolicies uses a caller whose own policies test no tags.
func (g guardRig) tagsInResourcePolicies() {
	const ifTagged = `"Condition":{"StringEquals":{"aws:ResourceTag/env":"prod"}}`
	deny := quotedPolicy(`{"Effect":"Deny","Principal":"*","Action":"sqs:SendMessage","Resource":"*",` + ifTagged + `}`)
	g.ok(g.node, `sqs CreateQueue {"QueueName":"tagged","tags":{"env":"prod"},"Attributes":{"Policy":`+deny+`}}`)
	g.denied(g.node, `sqs SendMessage {"QueueUrl":"/$account/tagged","MessageBody":"m"}`, "sqs:SendMessage")

	trust := quotedPolicy(`{"Effect":"Allow","Principal":{"Service":"lambda.amazonaws.com"},
		"Action":"sts:AssumeRole",` + ifTagged + `}`)
	g.ok(g.node, `iam CreateRole {"RoleName":"tagged","AssumeRolePolicyDocument":`+trust+`}`)
	const update = `lambda UpdateFunctionConfiguration {"FunctionName":"plain",
		"Role":"arn:aws:iam::$account:role/tagged"}`
	assert.Contains(g.t, g.send(g.node, update).Body, "cannot be assumed")
	g.ok(g.node, `iam TagRole {"RoleName":"tagged","Tags":[{"Key":"env","Value":"prod"}]}`)
	g.ok(g.node, update)
}

// masterUserSecret needs no database, because RDS checks these permissions first.
func (g guardRig) masterUserSecret() {
	const manage = `rds ModifyDBInstance {"DBInstanceIdentifier":"none","ManageMasterUserPassword":true}`
	for _, action := range []string{"kms:DescribeKey", "secretsmanager:CreateSecret", "secretsmanager:TagResource"} {
		g.denied(g.assume(g.node, allowEverything, onActions("Deny", action)), manage, action)
	}
	least := g.assume(g.node, onActions("Allow", "rds:*", "kms:DescribeKey"), `{"Effect":"Allow",
		"Action":["secretsmanager:CreateSecret","secretsmanager:TagResource"],
		"Resource":"arn:aws:secretsmanager:us-east-1:$account:secret:rds!db-*"}`)
	assert.Contains(g.t, g.send(least, manage).Body, "DBInstanceNotFound")
}

// inactiveAccounts checks the access that does not depend on an account's own keys.
func inactiveAccounts(t *testing.T, node *cloud.Node) {
	tenant := node.As(t, node.CreateAccount("leaving"))
	own := newGuardRig(t, tenant, tenant.Account)
	host := newGuardRig(t, node, tenant.Account)
	held := host.assume(tenant, allowEverything)
	chained := host.assume(held, allowEverything)
	unrelated := host.assume(node, allowEverything)

	own.ok(tenant, `lambda CreateFunction {"FunctionName":"f",`+functionInput+`,`+zippedCode+`}`)
	code := own.member("Location", own.ok(tenant, `lambda GetFunction {"FunctionName":"f"}`))
	layer := own.member("Location",
		own.ok(tenant, `lambda PublishLayerVersion {"LayerName":"l","Content":{"ZipFile":"`+tinyZip+`"}}`))
	// The function does not allow the API to invoke it, so a request that is admitted ends with status 500.
	api := own.member("apiId", own.ok(tenant, `apigatewayv2 CreateApi {"Name":"a","ProtocolType":"HTTP",
		"Target":"arn:aws:lambda:us-east-1:$account:function:f"}`))
	get := func(url string) int {
		response, err := node.Session().Config.HTTPClient.Get(url)
		require.NoError(t, err)
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		require.NoError(t, err)
		return response.StatusCode
	}
	const identify = `sts GetCallerIdentity {}`
	for _, step := range [][2]string{
		{"suspend", "403 403 403 403 403"},
		{"resume", "200 200 200 200 500"},
		{"delete --yes --wait=false", "403 403 403 403 40[34]"},
	} {
		result := node.Spinifex(strings.Fields("account " + step[0] + " " + tenant.Account)...)
		testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
			got := fmt.Sprint(host.send(held, identify).Status, host.send(chained, identify).Status,
				get(code), get(layer), get(node.Endpoint()+"/_/execute-api/"+api+"/"))
			return regexp.MustCompile(step[1]).MatchString(got), step[0] + ": " + got + result.Stderr
		})
		host.ok(unrelated, identify)
	}
}
