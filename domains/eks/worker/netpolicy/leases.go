package netpolicy

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// assignLeases gives this node's pods the addresses that the kubelet has not reported yet. It reports one only after a
// pod's postStart hooks, which may need the network. waiting says that there is such a pod, with or without a lease:
// its sandbox can be re-created with another address, and no event announces that.
func (n Node) assignLeases(pods []pod) (leased map[string]netip.Addr, waiting bool) {
	if n.Leases == nil {
		return nil, false
	}
	for i := range pods {
		one := &pods[i]
		if one.Spec.NodeName != n.Name || one.Spec.HostNetwork || one.Status.PodIP != "" {
			continue
		}
		waiting = true
		if leased == nil {
			leased = n.Leases()
		}
		if address := leased[one.UID]; address.IsValid() {
			one.Status.PodIP = address.String()
		}
	}
	return leased, waiting
}

// ReadLeases returns the addresses that the CNI plugin host-local has leased in a network, by the pod's UID. Its files
// in leaseDir name the sandbox, and the runtime's files in cacheDir name the sandbox's pod. A pod has no valid address
// if a file is unreadable, or if it has several leases.
func ReadLeases(leaseDir, cacheDir, network string) map[string]netip.Addr {
	leases := map[string]netip.Addr{}
	files, _ := os.ReadDir(filepath.Join(leaseDir, network))
	for _, file := range files {
		address, err := netip.ParseAddr(file.Name())
		if err != nil {
			continue
		}
		lease, _ := os.ReadFile(filepath.Join(leaseDir, network, file.Name()))
		sandboxAndDevice := strings.Join(strings.Fields(string(lease)), "-")
		uid := cachedPodUID(filepath.Join(cacheDir, network+"-"+sandboxAndDevice))
		if _, ambiguous := leases[uid]; ambiguous {
			address = netip.Addr{}
		}
		if uid != "" {
			leases[uid] = address
		}
	}
	return leases
}

func cachedPodUID(path string) string {
	var cached struct{ CNIArgs [][2]string }
	data, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(data, &cached) != nil {
		return ""
	}
	for _, arg := range cached.CNIArgs {
		if arg[0] == "K8S_POD_UID" {
			return arg[1]
		}
	}
	return ""
}
