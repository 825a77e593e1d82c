package faults

import (
	"flag"
	"testing"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

var (
	binary string
	full   = flag.Bool("full", false, "run every fault, with the example application and Kubernetes, and check the times")
)

func TestMain(m *testing.M) {
	machinelab.Main(m, &binary)
}
