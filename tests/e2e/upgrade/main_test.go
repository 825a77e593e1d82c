package upgrade

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/process"
)

const lastRelease = "6b93e6c"

var (
	// release and current are the paths of the two binaries.
	release, current string

	full          = flag.Bool("full", false, "run the rolling upgrades")
	controlPlanes = flag.Int("control-planes", 3, "control planes of the Kubernetes cluster; 0 leaves it out")
)

func TestMain(m *testing.M) {
	flag.StringVar(&release, "release-binary", "", "use this `file` instead of building the last release")
	ekslab.ParseFlags()
	if !*full {
		os.Exit(m.Run())
	}
	if release == "" {
		var err error
		if release, err = buildRelease(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	ekslab.Run(m, &current)
}

// buildRelease builds the last release once, before the tests enter namespaces that cannot download its modules.
func buildRelease() (string, error) {
	root, err := process.Root()
	if err != nil {
		return "", err
	}
	binary := filepath.Join(root, ".tools", "built", "spinifex-"+lastRelease)
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	const script = `dir=$(mktemp -d)
		trap 'rm -rf "$dir"' EXIT
		cd "$dir"
		git -C "$1" archive "$2" | tar -x
		CGO_ENABLED=0 go build -trimpath -buildvcs=false -o "$3.new" ./cmd/spinifex
		mv "$3.new" "$3"`
	build := exec.Command("bash", "-eo", "pipefail", "-c", script, "bash", root, lastRelease, binary)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s: %w\n%s", lastRelease, err, out)
	}
	return binary, nil
}
