package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

// workDir keeps the programs between runs, so that Go does not link them again.
const workDir = ".tools/bench"

// exportScript puts commit $1 into directory $2, with this tree's benchmarks in place of its own.
const exportScript = `
git cat-file -e "$1^{commit}" || git fetch --quiet --unshallow
if [ ! -d "$2" ]; then
	mkdir -p "$2.part"
	git archive "$1" | tar -xC "$2.part"
	mv "$2.part" "$2"
fi
find "$2/bench" -name '*.go' -delete
find bench -name '*.go' -exec cp --parents -t "$2" {} +`

// tree returns the source tree in which a benchmark is compiled and run.
func (h *host) tree(b benchmark, v version) string {
	if v == lastRelease && b.baseline == releaseSource {
		return filepath.Join(h.root, workDir, "source-"+process.LastRelease)
	}
	return h.root
}

func program(tree string, b benchmark) string {
	return filepath.Join(tree, workDir, b.suite()+".bench")
}

// build prepares everything that a benchmark needs to measure a version.
func (h *host) build(ctx context.Context, b benchmark, v version) error {
	if err := h.once("install the tools of "+b.suite(), func() error { return h.installTools(ctx, b) }); err != nil {
		return err
	}
	for _, peer := range b.peers {
		if err := h.once("install "+peer, func() error { return h.installPeer(ctx, peer) }); err != nil {
			return err
		}
	}
	if b.baseline != releaseSource {
		if err := h.once("build "+string(v), func() error { return h.buildBinary(ctx, v) }); err != nil {
			return err
		}
	}
	step := "compile bench/" + b.suite()
	tree := h.tree(b, v)
	if tree != h.root {
		step += " for the last release"
		err := h.once("export the last release", func() error {
			return h.shell(ctx, exportScript, process.LastRelease, tree).Run()
		})
		if err != nil {
			return err
		}
	}
	return h.once(step, func() error { return h.compile(ctx, b, tree) })
}

func (h *host) once(step string, do func() error) error {
	err, done := h.steps[step]
	if !done {
		fmt.Println("===", step)
		if err = do(); err != nil {
			err = fmt.Errorf("%s: %w", step, err)
		}
		h.steps[step] = err
	}
	return err
}

func (h *host) shell(ctx context.Context, script string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-eo", "pipefail", "-c", script, "bash"}, args...)...)
	cmd.Dir = h.root
	cmd.Stderr = os.Stderr
	return cmd
}

func (h *host) installTools(ctx context.Context, b benchmark) error {
	declared, err := suite.Load(filepath.Join(h.root, "bench", b.suite()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	const script = `[ -z "$1" ] || scripts/apt-install $1; scripts/tool-install $2`
	return h.shell(ctx, script, strings.Join(declared.Needs.Apt, " "), strings.Join(declared.Needs.Tools, " ")).Run()
}

func (h *host) buildBinary(ctx context.Context, v version) (err error) {
	if v == lastRelease {
		h.binaries[v], err = process.ReleaseBinary(ctx, process.LastRelease)
	} else {
		h.binaries[v], err = process.BuildSpinifex(ctx, filepath.Join(h.root, workDir), false, nil)
	}
	return err
}

func (h *host) compile(ctx context.Context, b benchmark, tree string) error {
	script := `go -C "$1" test -c -vet=off $3 -ldflags='-s -w' -o "$2" .`
	if b.function() == "" { // commands build a NATS server when they start, which needs a warm cache
		script = `go -C "$1" build $3 -ldflags='-s -w' -o "$2" .
			go -C "$1" list $3 -export github.com/mulgadc/spinifex/internal/natsd`
	}
	flags := process.CompileFlags + " -buildvcs=false"
	return h.shell(ctx, script, filepath.Join(tree, "bench", b.suite()), program(tree, b), flags).Run()
}
