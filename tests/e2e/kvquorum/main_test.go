package kvquorum

import (
	"flag"
	"testing"
	"time"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var (
	// full also needs file systems of the test's own, on loop devices, and a machine with nothing else to do.
	// external gives each host a NATS server beside the node, which uses it with --nats.
	external = flag.Bool("external", false, "use a NATS cluster that is not the nodes' own")
	// slow takes the times of a release.
	slow = flag.Bool("slow", false, "a time to live of 20 s")
)

// The programs, with short waits unless slow.
var binary, natsd string

func TestMain(m *testing.M) {
	flag.Parse()
	steps := []cloud.Step{cloud.Program(&natsd, "./internal/natsd", "fault", "testfast")}
	if *slow {
		steps = []cloud.Step{
			cloud.Program(&natsd, "./internal/natsd"), cloud.Program(&binary, "./cmd/spinifex", "fault"),
		}
	}
	cloud.Main(m, &binary, steps...)
}

// ttl is the time to live of the locks.
func ttl() time.Duration {
	if *slow {
		return 20 * time.Second
	}
	return 3 * time.Second
}
