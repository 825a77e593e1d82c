package cluster

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

const clusterSize = 3

var (
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	settle = flag.Duration("settle", 2*time.Minute, "time from a start or a node's return to a measurement")

	// binary is the path of the binary under test.
	binary string
)

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// startLab starts a cluster with one host for each node. Public addresses are reachable on whichever host has them.
func startLab(b *testing.B, binary string, env ...string) *machinelab.Lab {
	env = append(env, "SPINIFEX_NETWORK_UPLINK=eth0", "SPINIFEX_NETWORK_PUBLIC_POOL="+machinelab.SitePool)
	return machinelab.Start(b, machinelab.Options{Binary: binary, Nodes: clusterSize, Env: env})
}

// connect opens an operator's connection to the NATS server of a node. The caller closes it.
func connect(b *testing.B, lab *machinelab.Lab, host int) *nats.Conn {
	login := testkit.Must(node.ReadClient(lab.Nodes[host].Dir, node.RoleOperator))(b)
	dialer := nats.SetCustomDialer(lab.Hosts[host])
	return testkit.Must(nats.Connect(login.URL, nats.UserInfo(login.User, login.Password), dialer))(b)
}

// getTelemetry returns a page of a node's telemetry endpoint.
func getTelemetry(n *cloud.Node, path string) ([]byte, error) {
	response, err := http.Get("http://" + n.Telemetry + path)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("get %s from %s: %s", path, n.Name(), response.Status)
	}
	return io.ReadAll(response.Body)
}

// pause waits for a period that is part of a measurement.
func pause(b *testing.B, period time.Duration) {
	require.NoError(b, retry.Sleep(b.Context(), period))
}

// nextHost returns a host that stays up while the given one is down.
func nextHost(host int) int { return (host + 1) % clusterSize }
