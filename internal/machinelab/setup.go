package machinelab

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// MainWithSetup is Main with a step that runs first, while the test program still has the host's network. The step
// gets the directory of the binary, which is removed after the tests.
func MainWithSetup(m *testing.M, binary *string, setup func(ctx context.Context, dir string) error, tags ...string) {
	if flag.Parse(); !selected() {
		os.Exit(m.Run())
	}
	testnet.Main(m, func(ctx context.Context, dir string) error {
		if err := setup(ctx, dir); err != nil {
			return err
		}
		_, err := process.Build(ctx, dir, "./cmd/spinifex", tags...)
		return err
	}, func(dir string) { *binary = filepath.Join(dir, "spinifex") })
}
