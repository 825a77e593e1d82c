package network

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

// A packet that is denied is told by the status, and a cloud that has stopped leaves networks that a command removes, and
// nothing else.
func TestAStoppedCloudIsCleaned(t *testing.T) {
	host, n, ec2 := oneHost(t)
	vpc := ec2("create-vpc", "--cidr-block", "10.5.0.0/16", "--query", "Vpc.VpcId")
	subnet := ec2("create-subnet", "--vpc-id", vpc, "--cidr-block", "10.5.1.0/24", "--query", "Subnet.SubnetId")
	id := ec2("create-network-interface", "--subnet-id", subnet, "--query", "NetworkInterface.NetworkInterfaceId")
	guest := netlab.NewSpace(t, "guest")
	require.Zero(t, n.Spinifex("network", "plug", id, "--netns", guest.Path).Status)
	trace := n.Spinifex("network", "trace", id, "192.0.2.1", "443")
	assert.Equal(t, 1, trace.Status)
	assert.Regexp(t, `request .* denied `, trace.Stdout)
	assert.Contains(t, trace.Stderr, "denied")
	log := ec2("create-flow-logs", "--resource-type", "VPC", "--resource-ids", vpc, "--traffic-type", "ALL", "--log-group-name", "/spinifex/flow-logs", "--query", "FlowLogIds[0]")
	assert.Contains(t, n.Spinifex("network", "flows", log).Stdout, "no flows yet")

	refused := n.Spinifex("network", "clean")
	assert.Equal(t, 1, refused.Status)
	assert.Contains(t, refused.Stderr, "stop spinifex first")
	spaces := func() string {
		entries, err := os.ReadDir("/run/netns")
		require.NoError(t, err)
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		return strings.Join(names, " ")
	}
	require.Contains(t, spaces(), vpc)
	n.Stop()
	require.Contains(t, spaces(), vpc, "packets flow on")
	others := exec.Command("nsenter", "--net=/run/netns/"+host.Name, "ip", "link", "add", "mine", "type", "veth", "peer", "name", "other")
	require.NoError(t, others.Run())
	done := n.Spinifex("network", "clean")
	require.Zero(t, done.Status, done.Stderr)
	assert.Contains(t, done.Stdout, vpc)
	assert.NotContains(t, spaces(), vpc)
	assert.Contains(t, spaces(), host.Name)
	links, err := exec.Command("nsenter", "--net=/run/netns/"+host.Name, "ip", "-br", "link").CombinedOutput()
	require.NoError(t, err)
	assert.Contains(t, string(links), "mine")
	assert.Contains(t, n.Spinifex("network", "clean").Stdout, "nothing to remove")
}
