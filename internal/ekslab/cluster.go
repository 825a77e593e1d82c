package ekslab

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/aws/aws-sdk-go/service/sts"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// Gone is the status of what does not exist.
const Gone = eks.ErrCodeResourceNotFoundException

// Cluster is an active cluster. Kube reaches it through its public endpoint as its creator.
type Cluster struct {
	*Lab
	Name string
	Info *eks.Cluster
	Kube *kube.Client
}

// AwaitStatus waits until look returns a status, or fails with that code. A status of failure ends the test.
func AwaitStatus(t testing.TB, want string, look func() (status *string, details any, err error)) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		status, details, err := look()
		if refusal, ok := errors.AsType[awserr.Error](err); ok {
			return refusal.Code() == want, err.Error()
		}
		if require.NoError(t, err); *status != want {
			require.NotRegexp(t, "(?i)failed", *status, details)
		}
		return *status == want, fmt.Sprint(*status, ", not ", want, ": ", details)
	})
}

// AwaitCluster waits for the status of a cluster.
func (l *Lab) AwaitCluster(t testing.TB, name, status string) (c *eks.Cluster) {
	t.Helper()
	AwaitStatus(t, status, func() (*string, any, error) {
		out, err := l.EKS.DescribeCluster(&eks.DescribeClusterInput{Name: &name})
		c = cmp.Or(out.Cluster, &eks.Cluster{})
		return c.Status, c.Health, err
	})
	return c
}

// Creation is the input that creates a cluster with access entries.
func (l *Lab) Creation(name string) *eks.CreateClusterInput {
	return &eks.CreateClusterInput{
		Name: &name, Version: new(Version), RoleArn: &l.ClusterRole, ResourcesVpcConfig: &eks.VpcConfigRequest{SubnetIds: l.Subnets},
		AccessConfig: &eks.CreateAccessConfigRequest{AuthenticationMode: new(eks.AuthenticationModeApiAndConfigMap)},
	}
}

// Create creates a cluster and waits for it.
func (l *Lab) Create(t testing.TB, in *eks.CreateClusterInput) *Cluster {
	t.Helper()
	elblab.Try(l.EKS.CreateCluster(in)).Must(t)
	return l.Connect(t, *in.Name)
}

// Connect waits until a cluster is active.
func (l *Lab) Connect(t testing.TB, name string) *Cluster {
	t.Helper()
	c := &Cluster{Lab: l, Name: name, Info: l.AwaitCluster(t, name, "ACTIVE")}
	creator := l.Node.Session()
	c.Kube = c.Client(t, func(context.Context) (string, error) { return Token(creator, name) })
	return c
}

// Token is what "aws eks get-token" makes of a session's credentials.
func Token(s *session.Session, cluster string) (string, error) {
	request, _ := sts.New(s).GetCallerIdentityRequest(nil)
	request.HTTPRequest.Header.Set("x-k8s-aws-id", cluster)
	url, err := request.Presign(time.Minute)
	return "k8s-aws-v1." + base64.RawURLEncoding.EncodeToString([]byte(url)), err
}

// Client reaches the public endpoint with other tokens, or with nil anonymously.
func (c *Cluster) Client(t testing.TB, token func(context.Context) (string, error)) *kube.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(elblab.Try(base64.StdEncoding.DecodeString(*c.Info.CertificateAuthority.Data)).Must(t))
	client := kube.New(kube.Config{Server: *c.Info.Endpoint, TLS: &tls.Config{RootCAs: roots}, Dial: c.Dial, Token: token})
	t.Cleanup(client.Close)
	return client
}

// Shell is Lab.Shell with a kubeconfig that has a token, which saves each command a start of the AWS CLI.
func (c *Cluster) Shell(t testing.TB, script string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `current-context: lab
contexts: [{name: lab, context: {cluster: lab, user: lab}}]
clusters: [{name: lab, cluster: {server: %q, certificate-authority-data: %q}}]
users: [{name: lab, user: {token: %q}}]
`, *c.Info.Endpoint, *c.Info.CertificateAuthority.Data, elblab.Try(Token(c.Node.Session(), c.Name)).Must(t)), 0o600))
	return c.Lab.Shell(t, "KUBECONFIG="+file+"\n"+script)
}

// Nodegroup is the input that creates a group of so many nodes.
func (c *Cluster) Nodegroup(name string, nodes int64) *eks.CreateNodegroupInput {
	return &eks.CreateNodegroupInput{
		ClusterName: &c.Name, NodegroupName: &name, NodeRole: &c.NodeRole, Subnets: c.Subnets,
		ScalingConfig: &eks.NodegroupScalingConfig{MinSize: new(int64(0)), MaxSize: new(int64(5)), DesiredSize: &nodes},
	}
}

// AddNodes creates a group and waits for it.
func (c *Cluster) AddNodes(t testing.TB, in *eks.CreateNodegroupInput) *eks.Nodegroup {
	t.Helper()
	elblab.Try(c.EKS.CreateNodegroup(in)).Must(t)
	return c.AwaitNodegroup(t, *in.NodegroupName, "ACTIVE")
}

// AwaitNodegroup waits for the status of a group.
func (c *Cluster) AwaitNodegroup(t testing.TB, name, status string) (g *eks.Nodegroup) {
	t.Helper()
	AwaitStatus(t, status, func() (*string, any, error) {
		out, err := c.EKS.DescribeNodegroup(&eks.DescribeNodegroupInput{ClusterName: &c.Name, NodegroupName: &name})
		g = cmp.Or(out.Nodegroup, &eks.Nodegroup{})
		return g.Status, g.Health, err
	})
	return g
}

// AddAddon creates an add-on and waits for it.
func (c *Cluster) AddAddon(t testing.TB, name string) {
	t.Helper()
	elblab.Try(c.EKS.CreateAddon(&eks.CreateAddonInput{ClusterName: &c.Name, AddonName: &name})).Must(t)
	c.AwaitAddon(t, name, "ACTIVE")
}

// AwaitAddon waits for the status of an add-on.
func (c *Cluster) AwaitAddon(t testing.TB, name, status string) {
	t.Helper()
	AwaitStatus(t, status, func() (*string, any, error) {
		out, err := c.EKS.DescribeAddon(&eks.DescribeAddonInput{ClusterName: &c.Name, AddonName: &name})
		return cmp.Or(out.Addon, &eks.Addon{}).Status, out, err
	})
}

// AwaitUpdate waits for the success of an update of a node group, or with nil of the cluster.
func (c *Cluster) AwaitUpdate(t testing.TB, u *eks.Update, group *string) {
	t.Helper()
	AwaitStatus(t, eks.UpdateStatusSuccessful, func() (*string, any, error) {
		out, err := c.EKS.DescribeUpdate(&eks.DescribeUpdateInput{Name: &c.Name, UpdateId: u.Id, NodegroupName: group})
		return cmp.Or(out.Update, u).Status, out, err
	})
}

// Delete deletes the node groups and then the cluster, and waits until it is gone.
func (c *Cluster) Delete(t testing.TB) {
	t.Helper()
	groups := elblab.Try(c.EKS.ListNodegroups(&eks.ListNodegroupsInput{ClusterName: &c.Name})).Must(t).Nodegroups
	for _, name := range groups {
		elblab.Try(c.EKS.DeleteNodegroup(&eks.DeleteNodegroupInput{ClusterName: &c.Name, NodegroupName: name})).Must(t)
	}
	for _, name := range groups {
		c.AwaitNodegroup(t, *name, Gone)
	}
	elblab.Try(c.EKS.DeleteCluster(&eks.DeleteClusterInput{Name: &c.Name})).Must(t)
	c.AwaitCluster(t, c.Name, Gone)
}
