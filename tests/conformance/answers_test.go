package conformance

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestResponseDetails checks details in which AWS's responses differ from what its API models suggest. It sends raw
// requests, because the SDKs add tokens and hide the difference between an absent and an empty member.
func TestResponseDetails(t *testing.T) {
	node := cloud.Start(t, cloud.Options{Binary: binary})
	key := node.CreateAccount("details")
	for name, test := range map[string]func(*testing.T, rawClient){
		"LinkedRoles": linkedRoleDetails, "Roles": roleDetails, "Secrets": secretDetails, "Stages": secretStageDetails,
		"Parameters": parameterDetails, "Logs": logDetails, "Certificates": certificateDetails, "EC2": ec2Details,
		"ConsoleSignOut": func(t *testing.T, c rawClient) { consoleSignOut(t, c, key) },
	} {
		t.Run(name, func(t *testing.T) { test(t, rawClient{t, node.As(t, key)}) })
	}
}

type rawClient struct {
	t    *testing.T
	node *cloud.Node
}

type object = map[string]any

// query calls an operation of the query or EC2 protocol with pairs of names and values, and returns the XML.
func (c rawClient) query(service, action string, pairs ...string) string {
	versions := map[string]string{"iam": "2010-05-08", "sts": "2011-06-15", "ec2": "2016-11-15"}
	form := url.Values{"Action": {action}, "Version": {versions[service]}}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	return c.node.Send(service, http.MethodPost, "/", "application/x-www-form-urlencoded", form.Encode()).Body
}

// element returns the text of the first XML element with a name.
func (c rawClient) element(body, name string) string {
	c.t.Helper()
	found := regexp.MustCompile("<" + name + ">([^<]*)<").FindStringSubmatch(body)
	require.NotNil(c.t, found, "no %s in %s", name, body)
	return found[1]
}

// json calls an operation of the JSON protocol. An error has its code in the member "__type".
func (c rawClient) json(service, action string, in object) (out object) {
	targets := map[string]string{
		"secretsmanager": "secretsmanager", "ssm": "AmazonSSM", "logs": "Logs_20140328", "acm": "CertificateManager",
	}
	body, err := json.Marshal(in)
	require.NoError(c.t, err)
	header := map[string]string{"X-Amz-Target": targets[service] + "." + action}
	got := c.node.SendWith(header, service, http.MethodPost, "/", "application/x-amz-json-1.1", string(body))
	if got.Body != "" {
		require.NoError(c.t, json.Unmarshal([]byte(got.Body), &out), got.Body)
	}
	return out
}

func (c rawClient) ok(service, action string, in object) object {
	c.t.Helper()
	out := c.json(service, action, in)
	require.NotContains(c.t, out, "__type", action)
	return out
}

func (c rawClient) fails(code, service, action string, in object) {
	c.t.Helper()
	assert.Equal(c.t, code, c.json(service, action, in)["__type"], "%s %.80v", action, in)
}

func linkedRoleDetails(t *testing.T, c rawClient) {
	for service, role := range map[string]string{
		"acm": "CertificateManager", "ssm": "AmazonSSM", "ecr": "ECRTemplate", "cloudtrail": "CloudTrail", "ecs": "ECS",
	} {
		created := c.query("iam", "CreateServiceLinkedRole", "AWSServiceName", service+".amazonaws.com")
		assert.Equal(t, "AWSServiceRoleFor"+role, c.element(created, "RoleName"))
		assert.NotContains(t, created, "MaxSessionDuration")

		got := c.query("iam", "GetRole", "RoleName", "AWSServiceRoleFor"+role)
		trust, err := url.QueryUnescape(c.element(got, "AssumeRolePolicyDocument"))
		require.NoError(t, err)
		assert.JSONEq(t, `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole",
			"Principal": {"Service": "`+service+`.amazonaws.com"}}]}`, trust)
	}
	unknown := c.query("iam", "CreateServiceLinkedRole", "AWSServiceName", "nope.amazonaws.com")
	assert.Equal(t, "InvalidInput", c.element(unknown, "Code"))
}

func roleDetails(t *testing.T, c rawClient) {
	trust := `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["sts:AssumeRole", "sts:TagSession"],
		"Principal": {"AWS": "` + c.node.Account + `"}}]}`
	created := c.query("iam", "CreateRole", "RoleName", "app", "AssumeRolePolicyDocument", trust)
	role := c.element(created, "Arn")
	assert.NotContains(t, created, "MaxSessionDuration")
	assert.Equal(t, "3600", c.element(c.query("iam", "GetRole", "RoleName", "app"), "MaxSessionDuration"))

	policy := c.element(c.query("iam", "CreatePolicy", "PolicyName", "read", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`), "Arn")
	refused := c.query("iam", "AttachRolePolicy", "RoleName", "app", "PolicyArn", "a-long-name-that-is-no-arn")
	assert.Equal(t, "ValidationError", c.element(refused, "Code"))
	c.query("iam", "AttachRolePolicy", "RoleName", "app", "PolicyArn", policy)

	simulated := c.query("iam", "SimulatePrincipalPolicy", "PolicySourceArn", role,
		"ActionNames.member.1", "s3:GetObject", "ResourceArns.member.1", "arn:aws:s3:::b/k")
	assert.Equal(t, "IAM Policy", c.element(simulated, "SourcePolicyType"))
	assert.Equal(t, "allowed", c.element(simulated, "EvalResourceDecision"))
	assert.Contains(t, simulated, "<MissingContextValues")
	assert.Contains(t, simulated, "<EvalDecisionDetails")

	refused = c.query("sts", "AssumeRole", "RoleArn", role, "RoleSessionName", "ada",
		"Tags.member.1.Key", "team", "Tags.member.1.Value", "a", "Tags.member.2.Key", "TEAM", "Tags.member.2.Value", "b")
	assert.Equal(t, "InvalidParameterValue", c.element(refused, "Code"))
	assert.Equal(t, "0", c.element(c.query("sts", "GetFederationToken", "Name", "ada"), "PackedPolicySize"))
}

func secretDetails(t *testing.T, c rawClient) {
	const service = "secretsmanager"
	c.ok(service, "CreateSecret", object{"Name": "bare"})
	described := c.ok(service, "DescribeSecret", object{"SecretId": "bare"})
	assert.NotContains(t, described, "Tags")
	assert.NotContains(t, described, "VersionIdsToStages")

	force := func(name string) object { return object{"SecretId": name, "ForceDeleteWithoutRecovery": true} }
	assert.Equal(t, "missing", c.ok(service, "DeleteSecret", force("missing"))["Name"])
	c.fails("ValidationException", service, "DeleteSecret", force("two words"))
	c.fails("ValidationException", service, "GetSecretValue", object{"SecretId": "two words"})
	c.fails("ResourceNotFoundException", service, "GetSecretValue", object{"SecretId": "rds!db-1"})

	c.fails("InvalidRequestException", service, "CreateSecret", object{"Name": "new", "SecretString": "x"})
	c.fails("InvalidRequestException", service, "PutSecretValue", object{"SecretId": "bare", "SecretString": "x"})
	c.fails("InvalidRequestException", service, "UpdateSecret", object{"SecretId": "bare", "SecretString": "x"})
}

func secretStageDetails(t *testing.T, c rawClient) {
	const service, id = "secretsmanager", "rotated"
	v1, v2, v3 := strings.Repeat("1", 32), strings.Repeat("2", 32), strings.Repeat("3", 32)
	c.ok(service, "CreateSecret", object{"Name": id, "SecretString": "1", "ClientRequestToken": v1})
	c.ok(service, "PutSecretValue", object{
		"SecretId": id, "SecretString": "2", "ClientRequestToken": v2, "VersionStages": []string{"AWSPENDING"},
	})
	c.ok(service, "UpdateSecretVersionStage", object{
		"SecretId": id, "VersionStage": "AWSCURRENT", "RemoveFromVersionId": v1, "MoveToVersionId": v2,
	})
	c.ok(service, "PutSecretValue", object{"SecretId": id, "SecretString": "3", "ClientRequestToken": v3})
	assert.Equal(t, object{v2: []any{"AWSPREVIOUS"}, v3: []any{"AWSCURRENT"}},
		c.ok(service, "DescribeSecret", object{"SecretId": id})["VersionIdsToStages"])

	versions := c.ok(service, "ListSecretVersionIds", object{"SecretId": id})["Versions"].([]any)
	assert.Equal(t, []any{"DefaultEncryptionKey"}, versions[0].(object)["KmsKeyIds"])
}

func parameterDetails(t *testing.T, c rawClient) {
	for _, name := range []string{"p", "/a/x/y"} {
		c.ok("ssm", "PutParameter", object{"Name": name, "Value": "v", "Type": "String"})
	}
	for asked, want := range map[string]string{"p": "p", "/p": "/p", "/p:1": "/p", "/a/x/y": "/a/x/y"} {
		assert.Equal(t, want, c.ok("ssm", "GetParameter", object{"Name": asked})["Parameter"].(object)["Name"])
	}
	for _, name := range []string{"/a//x/y", "a/x/y"} {
		for _, action := range []string{"GetParameter", "GetParameterHistory", "DeleteParameter"} {
			c.fails("ValidationException", "ssm", action, object{"Name": name})
		}
	}
}

func logDetails(t *testing.T, c rawClient) {
	c.ok("logs", "CreateLogGroup", object{"logGroupName": "app"})
	for _, action := range []string{"GetLogEvents", "FilterLogEvents"} {
		c.fails("InvalidParameterException", "logs", action,
			object{"logGroupName": "app", "logStreamName": "s", "limit": 20000})
		c.fails("InvalidParameterException", "logs", action,
			object{"logGroupName": strings.Repeat("g", 600), "logStreamName": "s"})
	}
	c.fails("ValidationException", "logs", "DescribeLogStreams",
		object{"logGroupName": "app", "logGroupIdentifier": "app"})

	group := func(in object) any { return c.ok("logs", "DescribeLogGroups", in)["logGroups"].([]any)[0] }
	for _, member := range []string{"storedBytes", "deletionProtectionEnabled"} {
		assert.Contains(t, group(object{"logGroupNamePrefix": "ap"}), member)
		assert.NotContains(t, group(object{"logGroupNamePattern": "pp"}), member)
	}
}

func certificateDetails(t *testing.T, c rawClient) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	template := &x509.Certificate{
		Subject:  pkix.Name{Organization: []string{"Example"}, CommonName: "shop.test"},
		NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		UnknownExtKeyUsage: []asn1.ObjectIdentifier{{1, 2, 3}},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	imported := c.ok("acm", "ImportCertificate", object{
		"Certificate": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		"PrivateKey":  pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}),
	})
	described := c.ok("acm", "DescribeCertificate", imported)["Certificate"].(object)
	for member, want := range (object{
		"KeyAlgorithm": "RSA-2048", "SignatureAlgorithm": "SHA256WITHRSA",
		"Issuer": "Example", "Subject": "O=Example,CN=shop.test",
		"DomainValidationOptions": []any{object{"DomainName": "shop.test"}},
		"ExtendedKeyUsages": []any{
			object{"Name": "TLS_WEB_SERVER_AUTHENTICATION", "OID": "1.3.6.1.5.5.7.3.1"},
			object{"Name": "CUSTOM", "OID": "1.2.3"},
		},
	}) {
		assert.Equal(t, want, described[member], member)
	}
	listed := c.ok("acm", "ListCertificates", object{})["CertificateSummaryList"].([]any)
	assert.Equal(t, "RSA-2048", listed[0].(object)["KeyAlgorithm"])
}

func ec2Details(t *testing.T, c rawClient) {
	vpc := c.element(c.query("ec2", "CreateVpc", "CidrBlock", "10.9.0.0/16"), "vpcId")
	group := c.query("ec2", "CreateSecurityGroup", "VpcId", vpc, "GroupName", "web", "GroupDescription", "web")
	assert.NotEmpty(t, c.element(group, "groupId"))
	assert.NotContains(t, group, "tagSet")

	flows := c.query("ec2", "CreateFlowLogs", "ResourceType", "VPC", "ResourceId.1", vpc, "TrafficType", "ALL",
		"LogGroupName", "flows", "DeliverLogsPermissionArn", "arn:aws:iam::"+c.node.Account+":role/flows")
	assert.NotEmpty(t, c.element(flows, "clientToken"))
	assert.Equal(t, "US East (N. Virginia) 1", c.element(c.query("ec2", "DescribeAvailabilityZones"), "groupLongName"))
	unknown := c.query("ec2", "DescribeInstanceTypes", "InstanceType.1", "t9.nope")
	assert.Equal(t, "InvalidInstanceType", c.element(unknown, "Code"))

	for _, attribute := range []string{"EnableDnsSupport.Value", "EnableDnsHostnames.Value"} {
		c.query("ec2", "ModifyVpcAttribute", "VpcId", vpc, attribute, "true")
	}
	subnet := c.element(c.query("ec2", "CreateSubnet", "VpcId", vpc, "CidrBlock", "10.9.1.0/24"), "subnetId")
	endpoint := func(service, privateDNS string) string {
		return c.query("ec2", "CreateVpcEndpoint", "VpcId", vpc, "VpcEndpointType", "Interface", "SubnetId.1", subnet,
			"ServiceName", "com.amazonaws.us-east-1."+service, "PrivateDnsEnabled", privateDNS)
	}
	for service, host := range map[string]string{
		"ecr.api": "api.ecr", "ecr.dkr": "*.dkr.ecr", "bedrock": "bedrock", "bedrock-runtime": "bedrock-runtime",
		"ssm": "ssm", "ssmmessages": "ssmmessages", "ec2messages": "ec2messages", "ecs-agent": "ecs-a",
	} {
		assert.Contains(t, endpoint(service, "true"), "<dnsName>"+host+".us-east-1.amazonaws.com<")
	}
	assert.Contains(t, endpoint("ecr", "true"), "conflicting DNS domain")
	assert.Equal(t, "com.amazonaws.us-east-1.ecr", c.element(endpoint("ecr", "false"), "serviceName"))
}

// consoleSignOut keeps a copy of a session's cookie and keys, and tries both after signing out.
func consoleSignOut(t *testing.T, c rawClient, key cloud.Key) {
	api, err := url.Parse(c.node.Endpoint() + "/console/api/")
	require.NoError(t, err)
	post := func(jar http.CookieJar, action, body string) (status int, out map[string]any) {
		request, err := http.NewRequest(http.MethodPost, api.String()+action, strings.NewReader(body))
		require.NoError(t, err)
		request.Header.Set("X-Console-Binding", strings.Repeat("b", 32))
		response, err := (&http.Client{Jar: jar}).Do(request)
		require.NoError(t, err)
		defer response.Body.Close()
		require.NoError(t, json.NewDecoder(response.Body).Decode(&out))
		return response.StatusCode, out
	}
	newJar := func() http.CookieJar {
		jar, err := cookiejar.New(nil)
		require.NoError(t, err)
		return jar
	}
	browser, copied, other := newJar(), newJar(), newJar()
	proof := `{"accessKeyId": "` + key.ID + `", "secretAccessKey": "` + key.Secret + `"}`
	_, keys := post(browser, "SignIn", proof)
	post(other, "SignIn", proof)
	copied.SetCookies(api, browser.Cookies(api))
	page := rawClient{t, c.node.As(t, cloud.Key{
		ID: keys["accessKeyId"].(string), Secret: keys["secretAccessKey"].(string), Token: keys["sessionToken"].(string),
	})}
	status, _ := post(copied, "GetSession", "{}")
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, page.query("iam", "GetUser"), "<UserName>")

	status, _ = post(browser, "SignOut", "{}")
	require.Equal(t, http.StatusOK, status)
	testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
		got := page.query("iam", "GetUser")
		return strings.Contains(got, "InvalidClientTokenId"), got
	})
	status, _ = post(copied, "GetSession", "{}")
	assert.Equal(t, http.StatusUnauthorized, status)
	status, _ = post(other, "GetSession", "{}")
	assert.Equal(t, http.StatusOK, status, "another browser stays signed in")
}
