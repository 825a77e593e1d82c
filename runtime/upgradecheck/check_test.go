package upgradecheck

import (
	"fmt"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// inspectionOf returns an inspection on the first of two nodes.
func inspectionOf(release string) *inspection {
	cfg := &config.Config{}
	cfg.Node.Name = "n1"
	cfg.Node.DataDir = "/data"
	in := newInspection(Options{Config: cfg, From: release, MaxResources: 2})
	in.nodes = []string{"n1", "n2"}
	in.processes = []survey.Report{{Info: survey.ProcessInfo{Node: "n1", Roles: []string{"nats", "daemon"}}}}
	in.selectCandidates()
	return in
}

func matched(in *inspection) (names []string) {
	for _, c := range in.candidates {
		if c.Count > 0 {
			names = append(names, c.Name)
		}
	}
	return names
}

func TestVisit_Statements(t *testing.T) {
	const definition = "arn:aws:ecs:us-east-1:000000000001:task-definition/web"
	for _, c := range []struct{ effect, action, resource, key, value, want string }{
		{"Deny", "iam:*", "*", "aws:requestedregion", "eu-west-1", "[deny-region]"},
		{"Deny", "s3:*", "*", "aws:RequestedRegion", "eu-west-1", "[]"},
		{"Allow", "*", "*", "aws:RequestedRegion", "eu-west-1", "[]"},
		{"Deny", "*", "*", "aws:SourceVpce", "vpce-1", "[deny-kms]"},
		{"Deny", "rds:*", "*", "rds:StorageEncrypted", "false", "[new-keys]"},
		{"Deny", "s3:*", "*", "s3:x-amz-server-side-encryption", "AES256", "[]"},
		{"Deny", "s3:*", "*", "aws:MultiFactorAuthPresent", "false", "[deny-mfa]"},
		{"Allow", "ec2:Run*", "*", "aws:RequestTag/Team", "red", "[ec2-new-tags ec2-request-tags]"},
		{"Allow", "s3:*", "*", "aws:RequestTag/Team", "red", "[s3-untag]"},
		{"Allow", "s3:*", "*", "aws:PrincipalOrgID", "o-1", "[organization-keys]"},
		{"Allow", "s3:*", "*", "s3:x-amz-copy-source", "/a/*", "[copy-source]"},
		{"Allow", "s3:*", "*", "s3:x-amz-copy-source", "a/*", "[]"},
		{"Allow", "kms:*", "*", "kms:GranteePrincipal", "000000000002", "[grant-principals]"},
		{"Allow", "iam:*", "*", "iam:AssociatedResourceArn", definition, "[associated-resource]"},
		{"Allow", "iam:*", "*", "iam:AssociatedResourceArn", definition + ":*", "[]"},
		{"Allow", "ec2:*", "arn:aws:ec2:*:*:key-pair/key-1", "aws:username", "a", "[tagging-by-id]"},
		{"Deny", "ec2:CreateRoute", "arn:aws:ec2:*:*:vpc/*", "aws:username", "a", "[deny-route-targets]"},
		{"Deny", "ec2:RunInstances", "*", "aws:username", "a", "[spot-requests]"},
		{"Allow", "s3:*", "*", "aws:SourceIp", "169.254.170.1", "[relay-address]"},
		{"Allow", "ssm:*", "*", "ssm:SessionDocumentAccessCheck", "true", "[session-documents]"},
	} {
		document := fmt.Sprintf(`{"Statement":{"Effect":%q,"Action":%q,"Resource":%q,
			"Condition":{"StringLike":{%q:%q}}}}`, c.effect, c.action, c.resource, c.key, c.value)
		in := inspectionOf("0.2")
		const stored = `{"default":%d,"versions":[{"number":1,"document":%q}]}`
		require.NoError(t, in.visit(policies, fmt.Appendf(nil, stored, 2, document)))
		assert.Empty(t, matched(in), "only the default version counts")
		require.NoError(t, in.visit(policies, fmt.Appendf(nil, stored, 1, document)))
		assert.Equal(t, c.want, fmt.Sprint(matched(in)), document)
	}
}

func TestVisit_UnreadableRecords(t *testing.T) {
	in := inspectionOf("0.3")
	assert.Error(t, in.visit(roles, []byte("[")))
	assert.ErrorContains(t, in.visit(roles, []byte(`{"name":"app","trust":"{}"}`)), "a policy of role app")
}

func TestConclude_OnlyStepsOfTheRelease(t *testing.T) {
	in := inspectionOf("0.3")
	require.NoError(t, in.visit(databases, []byte(`{"engine":"mariadb"}`)))
	for i := range 5 {
		require.NoError(t, in.visit(functions, fmt.Appendf(nil, `{"account":"1","name":"f%d","reserved":1}`, i)))
	}
	in.conclude(&host{cfg: in.Config, root: fstest.MapFS{}})
	require.Len(t, in.report.Steps, 1)
	assert.Equal(t, []string{"1 function f0", "1 function f1"}, in.report.Steps[0].Resources)
	assert.Equal(t, 5, in.report.Steps[0].Count)
	assert.Contains(t, fmt.Sprint(in.report.ByHand), "lambda-offline")
	assert.NotContains(t, fmt.Sprint(in.report.ByHand), "large-documents")
}

func TestConclude_Hosts(t *testing.T) {
	in := inspectionOf("0.3")
	in.used[natGateways] = true
	root := fstest.MapFS{}
	for name, text := range map[string]string{
		"data/roles/daemon/lock":                "7\n",
		"proc/7/environ":                        "HOME=/\x00SPINIFEX_NATS_URL=secret\x00",
		"proc/7/cgroup":                         "0::/system.slice/spinifex.service\n",
		"proc/sys/kernel/modules_disabled":      "1\n",
		"sys/fs/cgroup/system.slice/memory.max": "1000000\n",
		"etc/systemd/system/spinifex.service":   "[Unit]\n",
	} {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	in.conclude(&host{cfg: in.Config, root: root})
	assert.Equal(t, []string{"halt-unit", "kernel-modules", "memory-limit"}, matched(in))
	assert.Equal(t, []string{
		"the hosts and settings of n2 (halt-unit, kernel-modules, memory-limit): run this command there too",
		"the daemon's variables SPINIFEX_NATS_URL: set them for this command too",
	}, in.report.NotInspected)
}

func TestLastFinal(t *testing.T) {
	assert.Equal(t, "0.3", lastFinal(compat.Release8aa7bf09, []formats.Feature{formats.Tables}))
	assert.Equal(t, "0.2", lastFinal(compat.Release8aa7bf09, formats.Supported()))
	assert.Equal(t, "0.2", lastFinal(compat.Release6b93e6c, formats.Supported()))
	assert.Equal(t, "0.1", lastFinal(compat.ReleaseE1e116e, formats.Supported()))
}
