package faults

import (
	"flag"
	"testing"

	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/noteslab"
)

var (
	binary string
	full   = flag.Bool("full", false, "run every fault with every kind of workload, and check the times")
)

func TestMain(m *testing.M) {
	var tools []string
	if flag.Parse(); *full {
		tools = append(noteslab.Tools(), ekslab.Tools()...)
	}
	machinelab.MainWithTools(m, &binary, tools)
}
