package kvquorum

import (
	"context"
	"flag"
	"testing"
	"time"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

var (
	// external gives each host a NATS server beside the node, which uses it with --nats.
	external = flag.Bool("external", false, "use a NATS cluster that is not the nodes' own")
	// slow uses the timeouts of a release build.
	slow = flag.Bool("slow", false, "a time to live of 20 s")
	// upgrade needs a second build of the last release, with fault points.
	upgrade = flag.Bool("upgrade", false, "upgrade a cluster of the last release")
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
	if *upgrade {
		steps = append(steps, cloud.Setup(func(ctx context.Context, _ string) error {
			_, err := process.ReleaseBinary(ctx, process.LastRelease, "fault")
			return err
		}))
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
