//go:build linux

package machines

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/providers/container/shim"
	_ "github.com/mulgadc/spinifex/runtime/daemon" // this program is the shim, and must cost as much to start as spinifex
)

var (
	out       = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	batch     = flag.Int("containers", 50, "containers that are started in a loop")
	rounds    = flag.Int("rounds", 3, "times that the loop is measured")
	instances = flag.Int("instances", 20, "instances that are started")
	imageFile = flag.String("image", "", "what spinifex images import gets; empty is the tests' tiny image")
)

var binary string

func TestMain(m *testing.M) {
	shim.Main()
	cloud.Main(m, &binary)
}

// BenchmarkMachines measures all and prints the page.
func BenchmarkMachines(b *testing.B) {
	page := &report.Report{Name: "machines", Columns: report.TimesColumns()}
	b.Run("containers", func(b *testing.B) { measureContainers(b, page) })
	b.Run("instances", func(b *testing.B) { measureInstances(b, page) })
	require.False(b, b.Failed())
	require.NoError(b, page.Publish(*out))
}
