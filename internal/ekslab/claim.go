package ekslab

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

const (
	// ClaimDir is where a Claim's pod mounts its volume.
	ClaimDir = "/data"

	// claimName names the cluster, its node group, the image and the StatefulSet.
	claimName = "claim"
	claimPod  = "/api/v1/namespaces/default/pods/" + claimName + "-0"

	claimTimeout = 10 * time.Second
)

const claimManifest = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: %[1]s}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 5
      containers:
      - name: main
        image: %[2]q
        command: [sh, -c, "trap exit TERM; sleep 1000000 & wait"]
        volumeMounts: [{name: data, mountPath: %[3]s}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: gp2, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`

// Claim is a cluster with one node, and a StatefulSet of one busybox pod with a PersistentVolumeClaim. Each call opens
// its own connection, so that none waits for a lost host. It is safe for concurrent use.
type Claim struct {
	// Endpoint is the cluster's URL.
	Endpoint string

	lab     *Lab
	roots   *x509.CertPool
	creator *session.Session
}

// StartClaim creates a Claim in the default VPC of a running cloud, and waits until its pod runs. The cloud needs
// WithKubernetes and the image of load balancers.
func StartClaim(t testing.TB, lab *machinelab.Lab) *Claim {
	t.Helper()
	l := &Lab{Lab: &elblab.Lab{Lab: lab, T: t}}
	l.Use(lab.Nodes[0])
	defaults := &ec2.DescribeSubnetsInput{Filters: elblab.Filter("default-for-az", "true")}
	for _, subnet := range elblab.Try(l.EC2.DescribeSubnets(defaults)).Must(t).Subnets {
		l.Subnets = append(l.Subnets, subnet.SubnetId)
	}
	l.ClusterRole = l.Role(t, claimName+"-cluster", "eks.amazonaws.com", "AmazonEKSClusterPolicy")
	l.NodeRole = l.Role(t, claimName+"-node", "ec2.amazonaws.com", "AmazonEC2ContainerRegistryReadOnly")
	elblab.Try(l.EKS.CreateCluster(l.Creation(claimName))).Must(t)
	image := l.pushBusybox(t, claimName)

	cluster := l.Connect(t, claimName)
	cluster.AddAddon(t, "aws-ebs-csi-driver")
	cluster.AddNodes(t, cluster.Nodegroup(claimName, 1).SetInstanceTypes([]*string{new("t3.small")}))
	c := newClaim(t, l, cluster.Info)
	manifest := fmt.Appendf(nil, claimManifest, claimName, image, ClaimDir)
	machinelab.Await(t, func() (bool, string) {
		client := c.client()
		defer client.Close()
		err := client.Apply(t.Context(), kube.Path("apps/v1", "default", "statefulsets", claimName), manifest, nil)
		return err == nil, fmt.Sprint(err)
	})
	machinelab.Await(t, func() (bool, string) {
		_, err := c.Exec(t.Context(), "true")
		return err == nil, fmt.Sprint(err)
	})
	return c
}

// FindClaim returns the Claim that a cloud already has, as after a restore. It does not wait for the pod.
func FindClaim(t testing.TB, lab *machinelab.Lab) *Claim {
	t.Helper()
	l := &Lab{Lab: &elblab.Lab{Lab: lab, T: t}}
	l.Use(lab.Nodes[0])
	return newClaim(t, l, l.AwaitCluster(t, claimName, eks.ClusterStatusActive))
}

func newClaim(t testing.TB, l *Lab, info *eks.Cluster) *Claim {
	c := &Claim{Endpoint: *info.Endpoint, lab: l, roots: x509.NewCertPool(), creator: l.Node.Session()}
	authority := elblab.Try(base64.StdEncoding.DecodeString(*info.CertificateAuthority.Data)).Must(t)
	require.True(t, c.roots.AppendCertsFromPEM(authority))
	return c
}

// dial tries the test's own routes first. Lab.Dial also dials from hosts that are cut off, and may end up there.
func (c *Claim) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	dialer := net.Dialer{Timeout: 500 * time.Millisecond}
	for _, ip := range c.lab.Resolve(host) {
		if conn, err := dialer.DialContext(ctx, network, net.JoinHostPort(ip, port)); err == nil {
			return conn, nil
		}
	}
	return c.lab.Dial(ctx, network, address)
}

func (c *Claim) client() *kube.Client {
	return kube.New(kube.Config{
		Server: c.Endpoint, TLS: &tls.Config{RootCAs: c.roots}, Dial: c.dial,
		Token: func(context.Context) (string, error) { return Token(c.creator, claimName) },
	})
}

// Exec runs a script in the current pod, as "kubectl exec" does, and returns its standard output. It tries once, for
// up to 10 seconds. Only an exit status of 0 is no error; after any other error the script may still have run.
func (c *Claim) Exec(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	token, err := Token(c.creator, claimName)
	if err != nil {
		return "", err
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: c.roots}, DialContext: c.dial}
	defer transport.CloseIdleConnections()
	query := url.Values{"command": {"sh", "-c", script}, "stdout": {"true"}, "stderr": {"true"}}
	conn, _, err := websocket.Dial(ctx, c.Endpoint+claimPod+"/exec?"+query.Encode(), &websocket.DialOptions{
		HTTPClient:   &http.Client{Transport: transport},
		HTTPHeader:   http.Header{"Authorization": {"Bearer " + token}},
		Subprotocols: []string{"v4.channel.k8s.io"},
	})
	if err != nil {
		return "", fmt.Errorf("exec in the pod: %w", err)
	}
	defer func() { _ = conn.CloseNow() }()
	conn.SetReadLimit(-1)
	return readExec(ctx, conn)
}

// readExec reads Kubernetes' channel protocol, in which the first byte of each message names its stream.
func readExec(ctx context.Context, conn *websocket.Conn) (string, error) {
	const stdout, stderr, result = 1, 2, 3
	streams := map[byte][]byte{}
	for len(streams[result]) == 0 {
		_, message, err := conn.Read(ctx)
		if err != nil {
			return "", fmt.Errorf("exec in the pod: %w", err)
		}
		if len(message) > 0 {
			streams[message[0]] = append(streams[message[0]], message[1:]...)
		}
	}
	var status struct{ Status, Message string }
	if err := json.Unmarshal(streams[result], &status); err != nil {
		return "", fmt.Errorf("exec in the pod: %w", err)
	}
	if status.Status != "Success" {
		return string(streams[stdout]), fmt.Errorf("exec in the pod: %s: %s", status.Message, streams[stderr])
	}
	return string(streams[stdout]), nil
}

// Machine returns the machine of the Kubernetes node on which the pod is ready. It tries once.
func (c *Claim) Machine(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	client := c.client()
	defer client.Close()
	var pod kube.Pod
	if err := client.Get(ctx, claimPod, &pod); err != nil {
		return "", err
	}
	if !pod.Ready() || pod.Deleting() {
		return "", errors.New("the pod is not ready on node " + cmp.Or(pod.Spec.NodeName, "none"))
	}
	var node kube.Node
	err := client.Get(ctx, kube.Path("v1", "", "nodes", pod.Spec.NodeName), &node)
	return path.Base(node.Spec.ProviderID), err
}

// Host waits until the pod is ready, and returns the name of its host as a running node of the cloud sees it. For a
// while after a host's loss, that is still the lost host.
func (c *Claim) Host(t testing.TB, via *cloud.Node) string {
	t.Helper()
	var machine string
	machinelab.Await(t, func() (bool, string) {
		var err error
		machine, err = c.Machine(t.Context())
		return err == nil, fmt.Sprint(err)
	})
	return machinelab.Machines(t, via)[machine].Node
}
