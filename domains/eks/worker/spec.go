package worker

import (
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// Command is the argument with which a node's machine starts this program.
const Command = "eks-node"

// What every node offers its pods.
const (
	// CloudAddress has the cloud's AWS APIs on the ports 80 and 443. Its traffic does not leave the host.
	CloudAddress = "169.254.170.1"
	// CloudURL is the AWS_ENDPOINT_URL of pods.
	CloudURL = "http://" + CloudAddress
	// CloudCAFile is Config.CloudCA on the node, for hostPath volumes.
	CloudCAFile = "/etc/spinifex/ca.pem"
	// PodIdentityAddress serves /v1/credentials on port 80.
	PodIdentityAddress = "169.254.170.23"
	// PauseImage is on every node without a pull.
	PauseImage = "localhost/kubernetes/pause:latest"
	// VolumesDir has a mount point for each attached volume. Its subdirectory VolumeData exists only while it is mounted.
	VolumesDir = "/run/volumes"
	VolumeData = "data"
)

// Where the ports of CloudAddress lead. The well-known ones stay free for pods on the node's own network.
const (
	RelayHTTP  = CloudAddress + ":61680"
	RelayHTTPS = CloudAddress + ":61681"
)

// Init reaps orphans in a node, and is the program of PauseImage.
const Init = "/usr/bin/catatonit"

// Packages are the Debian packages of a node.
func Packages() []string {
	return []string{
		"ca-certificates", "catatonit", "containerd", "containernetworking-plugins", "iptables",
		"mawk", "mount", "nftables", "runc",
	}
}

// Spec is the machine of a node of a Kubernetes version such as "1.34". The caller adds Name, Resources, ScratchSize,
// Placement and the port eth0.
func Spec(version string) machinesapi.Spec {
	programs := "kubernetes-" + version
	return machinesapi.Spec{
		Owner: "eks", Driver: "container", Image: machinesapi.Image{Packages: Packages()},
		Helper: true, Nested: true, Programs: []string{programs},
		Command: []string{Init, "--", machinesapi.HelperPath, Command, machinesapi.ProgramsDir + "/" + programs},
		Relays: []machinesapi.Relay{
			{Service: machinesapi.RelayHTTP, Address: RelayHTTP}, {Service: machinesapi.RelayHTTPS, Address: RelayHTTPS},
		},
		Restart: machinesapi.RestartAlways, StopTimeout: 30 * time.Second,
	}
}

// PodAddresses is how many secondary addresses a node's interface needs. It follows the pod limits of AWS's t3 types,
// up to what one interface holds.
func PodAddresses(r machinesapi.Resources) int32 {
	switch {
	case r.Memory <= 1<<30:
		return 4
	case r.Memory <= 2<<30:
		return 11
	case r.Memory <= 4<<30:
		return 17
	case r.Memory <= 8<<30:
		return 35
	}
	return 49
}
