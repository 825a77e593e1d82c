package cloud

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// Step is a further thing for Main to prepare.
type Step struct {
	// prepare runs once, while the host's network is reachable.
	prepare func(ctx context.Context, dir string) error
	// ready runs in the process of the tests, which is another one if they run in namespaces.
	ready func(dir string)
}

// Setup is a step that downloads or builds something. It gets the binary's directory, which Main removes at the end.
// The tests may run in another process, so it cannot set variables for them.
func Setup(prepare func(ctx context.Context, dir string) error) Step {
	return Step{prepare: prepare, ready: func(string) {}}
}

// Program is a step that builds a command of this module, such as "./internal/natsd", and stores its path.
func Program(path *string, pkg string, tags ...string) Step {
	name := filepath.Join(strings.Join(tags, "-"), filepath.Base(pkg))
	return Step{
		prepare: func(ctx context.Context, dir string) error {
			_, err := process.Build(ctx, filepath.Dir(filepath.Join(dir, name)), pkg, tags...)
			return err
		},
		ready: func(dir string) { *path = filepath.Join(dir, name) },
	}
}

// Main is the TestMain of every package that runs spinifex. It checks the needs in the package's suite.toml, builds
// the binary and stores its path, runs the steps, enters namespaces if the suite declares them, and runs the tests.
func Main(m *testing.M, binary *string, steps ...Step) {
	code, err := runTests(m, binary, steps)
	if _, offline := errors.AsType[*net.OpError](err); offline {
		suite.Unavailable(err)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func runTests(m *testing.M, binary *string, steps []Step) (code int, err error) {
	flag.Parse()
	dir, entered, err := testnet.Entered()
	if err != nil {
		return 0, err
	}
	if !entered && !selected() {
		return m.Run(), nil
	}
	if !entered {
		declared := suite.Require(testkit.Full())
		if dir, err = os.MkdirTemp("", "spinifex-test-"); err != nil {
			return 0, err
		}
		err = prepare(context.Background(), dir, declared, steps)
		if err == nil && declared.Namespaces {
			err = testnet.Enter(dir)
		}
	}
	defer os.RemoveAll(dir)
	if err != nil {
		return 0, err
	}
	*binary = filepath.Join(dir, "spinifex")
	for _, step := range steps {
		step.ready(dir)
	}
	return m.Run(), nil
}

func prepare(ctx context.Context, dir string, declared suite.Declaration, steps []Step) error {
	// The race detector makes clusters slow, so only a suite that declares it gets a binary with it.
	withRace := slices.ContainsFunc(declared.Variants, func(v suite.Variant) bool { return v.Race })
	if _, err := process.BuildSpinifex(ctx, dir, withRace && process.RaceEnabled, declared.BinaryTags); err != nil {
		return err
	}
	for _, step := range steps {
		if err := step.prepare(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

// selected reports whether anything may run. Package testing tells that only by the output of -test.list.
func selected() bool {
	value := func(name string) string { return flag.Lookup("test." + name).Value.String() }
	if value("list") != "" {
		return false
	}
	if value("bench") != "" || strings.Contains(value("run"), "/") {
		return true
	}
	names, err := exec.Command("/proc/self/exe", "-test.list=(?:"+value("run")+")").Output()
	return err != nil || slices.ContainsFunc(strings.Fields(string(names)), func(name string) bool {
		return !strings.HasPrefix(name, "Benchmark")
	})
}
