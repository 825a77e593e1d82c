package ekslab

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
)

// Version is that of the clusters, unless a test asks for Previous.
const Version, Previous = "1.34", "1.33"

// flagValue returns "" for a flag that the test program lacks.
func flagValue(name string) string {
	if f := flag.Lookup(name); f != nil {
		return f.Value.String()
	}
	return ""
}

// Lab is a cloud with a VPC of two public subnets, and the roles that clusters need.
type Lab struct {
	*elblab.Lab
	EKS *eks.EKS
	IAM *iam.IAM
	// ClusterRole, NodeRole and FargateRole are ARNs.
	ClusterRole, NodeRole, FargateRole string
	// Programs is the setting machines.programs_dir.
	Programs string

	// exports set up a shell for kubectl and helm.
	exports string
	binary  string
	// resolved has the last addresses of each name.
	resolved sync.Map
}

// AddFlags defines this package's flags. Call it before cloud.Main.
func AddFlags() {
	flag.String("programs", "", "the `directory` with the programs of Kubernetes, in place of .tools/programs")
	flag.Bool("hold", false, "keep the cloud of a failed test for a look")
}

func programsDir(t testing.TB) string {
	root := elblab.Try(process.Root()).Must(t)
	return cmp.Or(flagValue("programs"), filepath.Join(root, ".tools", "programs"))
}

// WithKubernetes adds the images and settings that control planes and nodes need. Settings in o.Env take precedence.
// A public endpoint also needs the image of load balancers.
func WithKubernetes(t testing.TB, o machinelab.Options) machinelab.Options {
	o.Appliances = append(o.Appliances, controlplane.Packages(), worker.Packages())
	o.Env = append([]string{
		"SPINIFEX_MACHINES_PROGRAMS_DIR=" + programsDir(t), "SPINIFEX_MACHINES_KUBERNETES_MIRROR=http://127.0.0.1:1",
		"SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=10", "SPINIFEX_MACHINES_CPUS=8", // the machines use little of their sizes
	}, o.Env...)
	return o
}

// Start starts the cloud.
func Start(t testing.TB, o machinelab.Options) *Lab {
	root := elblab.Try(process.Root()).Must(t)
	l := &Lab{binary: o.Binary, Programs: programsDir(t)}
	l.Lab = elblab.Start(t, WithKubernetes(t, o))
	l.Use(l.Node)
	l.ClusterRole = l.Role(t, "cluster", "eks.amazonaws.com", "AmazonEKSClusterPolicy")
	l.NodeRole = l.Role(t, "node", "ec2.amazonaws.com", "AmazonEKSWorkerNodePolicy", "AmazonEC2ContainerRegistryReadOnly")
	l.FargateRole = l.Role(t, "fargate", "eks-fargate-pods.amazonaws.com", "AmazonEKSFargatePodExecutionRolePolicy")
	direct := "127.0.0.1"
	for _, h := range l.Hosts {
		direct += "," + h.Addr
	}
	l.exports = fmt.Sprintf(`export PATH="$PATH:%s/.tools/bin" HTTPS_PROXY=%s NO_PROXY=%[6]s no_proxy=%[6]s KUBECONFIG=%[3]s/config
export KUBECACHEDIR=%[3]s XDG_CACHE_HOME=%[3]s XDG_CONFIG_HOME=%[3]s; PATH=%[4]s/kubernetes-%[5]s:$PATH
`, root, l.startProxy(t), t.TempDir(), l.Programs, Version, direct)
	t.Cleanup(func() { l.explain(t) })
	return l
}

// Use points the clients at a node.
func (l *Lab) Use(n *cloud.Node) {
	l.Lab.Use(n)
	patient := aws.NewConfig().WithMaxRetries(10)
	l.EKS, l.IAM = eks.New(n.CheckedSession(l.T, "eks"), patient), iam.New(n.Session(), patient)
}

// Role creates one that trusts a service and has managed policies, and returns its ARN.
func (l *Lab) Role(t testing.TB, name, service string, policies ...string) string {
	trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["sts:AssumeRole","sts:TagSession"],` +
		`"Principal":{"Service":"` + service + `"}}]}`
	role := elblab.Try(l.IAM.CreateRole(&iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: &trust})).Must(t).Role
	for _, policy := range policies {
		elblab.Try(l.IAM.AttachRolePolicy(&iam.AttachRolePolicyInput{RoleName: &name, PolicyArn: new("arn:aws:iam::aws:policy/" + policy)})).Must(t)
	}
	return *role.Arn
}

// Shell runs a script that has aws, kubectl and helm, and ends at the first failure. It returns the output.
func (l *Lab) Shell(t testing.TB, script string) string {
	t.Helper()
	r := l.Node.Shell("set -euo pipefail\n" + l.exports + script)
	require.Zero(t, r.Status, "%s\n%s%s", script, r.Stdout, r.Stderr)
	return r.Stdout
}

// Machines returns those that exist and whose names have a prefix: "eks-" for control planes, "i-" for nodes.
func (l *Lab) Machines(t testing.TB, prefix string) (all []machinesapi.Machine) {
	for name, m := range machinelab.Machines(t, l.Node) {
		if strings.HasPrefix(name, prefix) && m.State != machinesapi.Terminated {
			all = append(all, m)
		}
	}
	return all
}

// explain logs the consoles of a failed test's machines.
func (l *Lab) explain(t testing.TB) {
	if !t.Failed() {
		return
	}
	for _, m := range l.Machines(t, "") {
		console := l.Node.Spinifex("machines", "logs", m.Spec.Name).Stdout
		t.Logf("%s on %s is %s %s\n%s", m.Spec.Name, m.Node, m.State, m.Message, console[max(0, len(console)-2500):])
	}
	if flagValue("hold") != "true" {
		return
	}
	file := filepath.Join(l.Node.Dir, "hold.sh")
	script := fmt.Sprintf("export %s\n%sspinifex() { SPINIFEX_CONFIG=%s %s \"$@\"; }\n",
		strings.Join(l.Node.Settings(), " "), l.exports, l.Node.ConfigFile(), l.binary)
	require.NoError(t, os.WriteFile(file, []byte(script), 0o600))
	t.Logf("HOLD: enter this process's network and mount namespaces and source %s; delete that file to end", file)
	for range time.Tick(time.Second) {
		if _, err := os.Stat(file); err != nil {
			return
		}
	}
}
