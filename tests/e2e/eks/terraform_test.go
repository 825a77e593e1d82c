package eks

import (
	"compress/gzip"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jmespath/go-jmespath"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

var providers = flag.String("providers", "", "with -full, run Terraform with the AWS provider in this plugin `directory`")

// storedByTerraform holds for an answer that leaves no difference in Terraform's plan.
var storedByTerraform = map[string]string{
	"GET /clusters/k": `cluster | arn && createdAt && platformVersion && endpoint && certificateAuthority.data && roleArn &&
		identity.oidc.issuer && resourcesVpcConfig.clusterSecurityGroupId && resourcesVpcConfig.vpcId && tags.k &&
		resourcesVpcConfig.publicAccessCidrs == ['0.0.0.0/0'] && kubernetesNetworkConfig.serviceIpv4Cidr == '172.20.0.0/16' &&
		!(logging.clusterLogging[?enabled]) && accessConfig.authenticationMode == 'CONFIG_MAP' && upgradePolicy.supportType == 'EXTENDED'`,
	"GET /clusters/k/node-groups/n": `nodegroup | nodegroupArn && amiType && capacityType && diskSize && instanceTypes && nodeRole &&
		releaseVersion && resources && scalingConfig && subnets && updateConfig.maxUnavailable && !remoteAccess && !launchTemplate &&
		version == '` + ekslab.Version + "'",
}

// testTerraformReplay sends the recorded calls of Terraform with this cloud's ids, roles and version, and waits where
// Terraform does.
func testTerraformReplay(t *testing.T) {
	lab := ekslab.Start(t, machinelab.Options{Binary: binary})
	file := elblab.Try(os.Open("../../conformance/testdata/all-services.jsonl.gz")).Must(t)
	defer file.Close()
	ours := strings.NewReplacer("123456789012", lab.Node.Account, `"1.29"`, `"`+ekslab.Version+`"`,
		"subnet-8cbb66d5fbea43d8b", *lab.Subnets[0], "subnet-247fa7d9388e8222b", *lab.Subnets[1])
	c, replayed := &cluster{Lab: lab, Name: "k"}, 0
	for calls := json.NewDecoder(elblab.Try(gzip.NewReader(file)).Must(t)); calls.More(); {
		var call struct {
			Svc, Action string
			Params      map[string]any
			Status      int
		}
		if require.NoError(t, calls.Decode(&call)); call.Svc != "eks" {
			continue
		}
		for member, role := range map[string]string{"roleArn": lab.ClusterRole, "nodeRole": lab.NodeRole} {
			if call.Params[member] != nil {
				call.Params[member] = role
			}
		}
		method, path, _ := strings.Cut(ours.Replace(call.Action), " ")
		body := strings.TrimPrefix(ours.Replace(string(elblab.Try(json.Marshal(call.Params)).Must(t))), "{}")
		got := lab.Node.Send("eks", method, path, "application/json", body)
		require.Equal(t, call.Status, got.Status, "%s: %s", call.Action, got.Body)
		if query := storedByTerraform[call.Action]; query != "" && got.Status == 200 {
			var answer any
			require.NoError(t, json.Unmarshal([]byte(got.Body), &answer))
			assert.Equal(t, true, elblab.Try(jmespath.Search(query, answer)).Must(t), got.Body)
		}
		status := map[string]string{"POST": "ACTIVE", "GET": "", "DELETE": ekslab.Gone}[method]
		if replayed++; status != "" && strings.Contains(path, "node-groups") {
			c.AwaitNodegroup(t, "n", status)
		} else if status != "" {
			c.AwaitCluster(t, "k", status)
		}
	}
	assert.Equal(t, 25, replayed)
	nothingLeft(t, lab)
}

// testTerraform has the real provider create, change and destroy a cluster. Each apply must leave an empty plan.
func testTerraform(t *testing.T) {
	lab := ekslab.Start(t, machinelab.Options{Binary: binary})
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/terraform")))
	for _, command := range []string{
		"init -plugin-dir " + *providers, "apply -auto-approve", "plan -detailed-exitcode",
		"apply -auto-approve -var round=2", "plan -detailed-exitcode -var round=2", "destroy -auto-approve",
	} {
		lab.Shell(t, fmt.Sprintf("CHECKPOINT_DISABLE=1 terraform -chdir=%s %s -no-color -input=false >%[1]s/log || { tail -n 70 %[1]s/log; false; }",
			dir, command))
	}
	nothingLeft(t, lab)
}
