package hostmatrix

import (
	"context"
	"flag"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

const wireGuardFiles = "wireguard"

var wireGuard = flag.Bool("wireguard", false, "prepare only for TestKernelWireGuard")

// prepareWireGuard builds the emulated host and the files of its second disk.
func prepareWireGuard(ctx context.Context, dir string) error {
	files := filepath.Join(dir, wireGuardFiles)
	for _, command := range [][]string{
		{"scripts/host-root", "vm", hostRoot("vm")},
		{"install", "-D", "tests/e2e/hostmatrix/testdata/wireguard.sh", filepath.Join(files, "run.sh")},
		{"cp", "tests/e2e/hostmatrix/testdata/stock-host/lib.sh", files},
		{"cp", "packaging/spinifex.service", "packaging/spinifex-halt.service", "packaging/spinifex.toml", files},
		{"env", "CGO_ENABLED=0", "go", "test", "-c", "-vet=off", "-o", files, "./providers/netdriver"},
	} {
		if err := run(ctx, command...); err != nil {
			return err
		}
	}
	return nil
}

// TestKernelWireGuard runs the network driver's tests of encryption on the kernel of an emulated Debian 13. It then
// removes the module, and runs a node with wireguard-go under the packaged unit.
func TestKernelWireGuard(t *testing.T) {
	testkit.RequireFlag(t, *wireGuard, "-wireguard")
	dir := filepath.Join(filepath.Dir(binary), wireGuardFiles)
	require.NoError(t, run(t.Context(), "cp", binary, filepath.Join(dir, "spinifex")))
	root, files := createDisks(t, dir)
	boot(t, root, files)
	require.Equal(t, []string{"wireguard", "wireguard-go"}, passedSteps(t, files))
}
