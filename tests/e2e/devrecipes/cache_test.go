package devrecipes

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// mirrorDir has the packages of python3.13. Its directory listings serve as a PyPI index.
const mirrorDir = "/.tools/dev-mirror/"

func fillMirror(ctx context.Context, root string) error {
	pins, err := os.ReadFile(root + "/providers/runtimes/pins/python3.13.txt")
	if err != nil {
		return err
	}
	host := config.Host{Hostname: "lab", Root: true}
	cfg, err := config.Load(config.Source{File: os.DevNull, Environ: os.Environ(), Host: host})
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(pins)) {
		var source, arch, file string
		_, _ = fmt.Sscan(line, &source, &arch, &file)
		target := root + mirrorDir + file
		if _, err := os.Stat(target); err == nil || arch != runtime.GOARCH {
			continue
		}
		if source == "conda" {
			const script = `curl -fsSL --create-dirs -o "$1.new" "$2"; mv "$1.new" "$1"`
			err = runScript(ctx, root, script, target, cfg.Lambda.CondaMirror+"/"+file)
		} else {
			const script = `.tools/pytest/bin/pip download --no-deps --python-version 3.13 -d "$1" "$2==$3"`
			wheel := strings.Split(path.Base(file), "-")
			err = runScript(ctx, root, script, path.Dir(target), wheel[0], wheel[1])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func TestEightFirstRuns_AfterAKilledDownload(t *testing.T) {
	testkit.RequireFull(t)
	u := newUser(t)
	var downloads atomic.Int32
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/urllib3-") && downloads.Add(1) == 1 { // the last package
			<-r.Context().Done()
			return
		}
		http.FileServer(http.Dir(u.repo+mirrorDir)).ServeHTTP(w, r)
	}))
	t.Cleanup(mirror.Close)
	u.env = append(u.env,
		"XDG_CACHE_HOME=", "SPINIFEX_LAMBDA_CONDA_MIRROR="+mirror.URL, "SPINIFEX_LAMBDA_PYPI_MIRROR="+mirror.URL)
	cached := func() string {
		entries := testkit.Must(os.ReadDir(u.home + "/.cache/spinifex/runtimes"))(t)
		require.Len(t, entries, 1)
		return path.Ext(entries[0].Name())
	}

	first := u.start(pytestExample, "exec spinifex dev -- pytest")
	testkit.Eventually(t, patience, func() (bool, string) { return downloads.Load() == 1, first.Output() })
	require.NoError(t, first.Kill())
	awaitNoProcess(t)
	require.Equal(t, ".new", cached())

	var runs []*process.Process
	for range 8 {
		runs = append(runs, u.start(pytestExample, "exec spinifex dev -- pytest"))
	}
	for _, run := range runs {
		assert.Contains(t, succeed(t, run), "3 passed")
	}
	assert.EqualValues(t, 2, downloads.Load(), "one of the eight builds the runtime")
	assert.Equal(t, ".image", cached())
	awaitNoProcess(t)
	assert.Empty(t, testkit.Must(os.ReadDir(u.home+"/tmp"))(t))
}
