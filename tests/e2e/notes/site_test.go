package notes

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ecr"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// postNote makes the task that runs it add the note in its argument, which needs S3, the secret and the database.
const postNote = `import sys, urllib.request
print(urllib.request.urlopen("http://127.0.0.1:8080/", sys.argv[1].encode(), 30).read().decode())`

// site is a machine on the nodes' network that is no node. It is set up as docs/host-setup.md says for other machines.
type site struct {
	d       *deployment
	lab     *machinelab.Lab
	browser *http.Client
	// down is the name of the node that is powered off, or "".
	down string
	// ownTasks are the tasks that run beside the service's.
	ownTasks []*string
	// subnets has a private subnet in each node's zone, by the node's name.
	subnets map[string]*string
}

func newSite(t *testing.T, d *deployment, lab *machinelab.Lab) *site {
	args := []string{
		"--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--bind-interfaces", "--listen-address=127.0.0.1",
		"--all-servers",
	}
	for _, n := range lab.Nodes {
		args = append(args, "--server=/spinifex.internal/"+strings.Replace(n.DNS, ":", "#", 1))
	}
	resolver := exec.CommandContext(t.Context(), "/usr/sbin/dnsmasq", args...)
	require.NoError(t, resolver.Start())
	t.Cleanup(func() { _ = resolver.Wait() }) // the context has killed it
	return &site{d: d, lab: lab, browser: clientThatTrusts(t, lab.Nodes[1].Spinifex("ca", "--constrained").Stdout)}
}

func (s *site) ecs() *ecs.ECS { return ecs.New(s.d.Node.Session(), aws.NewConfig().WithMaxRetries(10)) }

// liveNodes returns the nodes that have power.
func (s *site) liveNodes() []*cloud.Node {
	return slices.DeleteFunc(slices.Clone(s.lab.Nodes), func(n *cloud.Node) bool { return n.Name() == s.down })
}

// running returns the running machines of a service on live nodes, or with "" those of all services.
func (s *site) running(t *testing.T, owner string) []machinesapi.Machine {
	var found []machinesapi.Machine
	for _, m := range machinelab.Machines(t, s.d.Node) {
		if m.State == machinesapi.Running && m.Node != s.down && (owner == "" || m.Spec.Owner == owner) {
			found = append(found, m)
		}
	}
	return found
}

func (s *site) awaitMachines(t *testing.T, owner string, count int) {
	machinelab.Await(t, func() (bool, string) {
		found := s.running(t, owner)
		return len(found) == count, fmt.Sprintf("%s has %d machines, not %d", owner, len(found), count)
	})
}

// check adds a note through a task of each live node and reads it from the site, and pulls from the registry.
func (s *site) check(t *testing.T) {
	for _, node := range s.liveNodes() {
		t.Run(node.Name(), func(t *testing.T) { s.checkTask(t, node, s.taskOn(t, node)) })
	}
	t.Run("Registry", s.checkRegistry)
}

func (s *site) checkTask(t *testing.T, node *cloud.Node, task string) {
	require.NotEmpty(t, task, "the node has no task")
	text := rand.Text()
	var r cloud.Result
	machinelab.Await(t, func() (bool, string) { // a new task may not listen yet
		r = node.Spinifex("machines", "exec", task, "--", "python3", "-c", postNote, text)
		return !strings.Contains(r.Stderr, "Connection refused"), r.Stderr
	})
	require.Zero(t, r.Status, r.Stderr)
	var added note
	require.NoError(t, json.Unmarshal([]byte(r.Stdout), &added))
	s.assertLink(t, added.Link, text)
}

func (s *site) assertLink(t *testing.T, link, text string) {
	status, body := send(s.browser, http.MethodGet, link, "")
	assert.Equal(t, http.StatusOK, status, link)
	assert.Equal(t, text, body)
}

// assertListed checks that a listing has a note, with a link that leads to its text.
func (s *site) assertListed(t *testing.T, listed []note, want note, text string) {
	at := slices.IndexFunc(listed, func(n note) bool { return n.Key == want.Key })
	if assert.GreaterOrEqual(t, at, 0, "%s is not in %v", want.Key, listed) {
		s.assertLink(t, listed[at].Link, text)
	}
}

// checkRegistry reads the image at the URI that Terraform got on n1, with a password from the last live node.
func (s *site) checkRegistry(t *testing.T) {
	require.Contains(t, s.d.Repository.Value, ".dkr.ecr.us-east-1.spinifex.internal/")
	nodes := s.liveNodes()
	registry := ecr.New(nodes[len(nodes)-1].Session(), aws.NewConfig().WithMaxRetries(10))
	token := elblab.Try(registry.GetAuthorizationToken(nil)).Must(t).AuthorizationData[0].AuthorizationToken
	image, err := remote.Image(elblab.Try(name.ParseReference(s.d.Repository.Value+":v1")).Must(t),
		remote.WithAuth(authn.FromConfig(authn.AuthConfig{Auth: *token})), remote.WithTransport(s.browser.Transport))
	require.NoError(t, err)
	assert.Equal(t, "/app", elblab.Try(image.ConfigFile()).Must(t).Config.WorkingDir)
}

// awaitRepair waits until the service and the load balancer have replaced what the lost node ran, and until the site
// reaches the application at both addresses of the load balancer, one of which has moved to another host.
func (s *site) awaitRepair(t *testing.T) {
	start := time.Now()
	s.awaitMachines(t, "ecs", 2+len(s.liveNodes()))
	s.awaitMachines(t, "elbv2", 2)
	var addresses []string
	machinelab.Await(t, func() (bool, string) {
		addresses = s.d.Node.Dig(s.d.LoadBalancer.Value)
		return len(addresses) == 2, fmt.Sprint(addresses)
	})
	for _, address := range addresses {
		client := clientThatTrusts(t, s.d.Node.Spinifex("ca", "--acm").Stdout)
		transport := client.Transport.(*http.Transport)
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address+":443")
		}
		machinelab.Await(t, func() (bool, string) {
			status, body := send(client, http.MethodGet, s.d.URL.Value, "")
			return status == http.StatusOK, fmt.Sprint(address, ": ", status, " ", body)
		})
	}
	t.Log("repaired after another", time.Since(start).Round(time.Second))
}

// restartGateways restarts each node's process. Its tasks keep running, and reach the APIs again.
func (s *site) restartGateways(t *testing.T) {
	for _, node := range s.lab.Nodes {
		task := s.taskOn(t, node)
		before := machinelab.Machines(t, node)[task]
		node.Stop()
		node.Start()
		node.WaitReady()
		t.Run(node.Name(), func(t *testing.T) { s.checkTask(t, node, task) })
		assert.Equal(t, before.Booted, machinelab.Machines(t, node)[task].Booted, "%s was restarted", task)
		machinelab.Await(t, func() (bool, string) {
			r := node.Spinifex("bucket", "audit")
			return r.Status == 0, r.Stdout + r.Stderr
		})
	}
}
