package machinelab

import (
	"os/exec"

	"github.com/stretchr/testify/require"
)

// SitePool is a range of the hosts' own network. As network.public_pool, with eth0 as network.uplink, it lets the
// test reach a public address on whichever host has it, without Route.
const SitePool = "10.77.0.192/26"

// Command returns the start of a command line that runs on the host of that number.
func (l *Lab) Command(node int) []string { return l.nodes[node].Command }

// Install replaces the program of a node as a package manager does: running processes keep the old file.
// It needs Options.OwnBinaries.
func (l *Lab) Install(node int, binary string) {
	l.t.Helper()
	out, err := exec.Command("cp", "--remove-destination", binary, l.nodes[node].Binary).CombinedOutput()
	require.NoError(l.t, err, "%s", out)
}

// PowerOff cuts a host off before it kills its node and machines, so that no peer sees a connection close. The host
// loses its VPC networks, as in a reboot.
func (l *Lab) PowerOff(node int) {
	l.t.Helper()
	l.Hosts[node].Unplug()
	l.Nodes[node].Kill()
	l.runStopped(l.nodes[node], "machines", "halt", "--force")
	l.runStopped(l.nodes[node], "network", "clean")
}

// PowerOn reconnects a host and waits until its node is ready.
func (l *Lab) PowerOn(node int) {
	l.t.Helper()
	l.Hosts[node].Heal()
	l.Nodes[node].Start()
	l.Nodes[node].WaitReady()
}
