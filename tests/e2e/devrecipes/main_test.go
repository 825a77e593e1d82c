package devrecipes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// patience allows for a busy machine.
const patience = 5 * time.Minute

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary, cloud.Setup(download)) }

// download gets everything that needs the network, which the tests lack.
func download(ctx context.Context, dir string) error {
	root, err := process.Root()
	if err != nil {
		return err
	}
	const prepare = `XDG_CACHE_HOME=$PWD/.tools/dev-cache "$1/spinifex" dev prepare `
	script := []string{prepare + "python3.13"}
	if testkit.Full() {
		if err := fillMirror(ctx, root); err != nil {
			return err
		}
		script = append(script, prepare+"nodejs22.x nodejs24.x sam-translator")
	}
	if *recipes {
		if err := installCIJob(ctx, root, dir); err != nil {
			return err
		}
		script = append(script,
			"go -C examples/testing/go mod download",
			"scripts/require-node",
			"npm ci --prefix examples/testing/vitest")
	}
	if *images {
		script = append(script, `go run ./internal/sbom test "$1/docs" "$1/spinifex"`,
			`go run ./internal/ociimage "$1/spinifex" "$1/docs" "$1/plain.tar"`,
			`scripts/functions-image "$1/spinifex" "$1/functions.tar" python3.13`)
	}
	script = append(script, "chown -hR 65534:65534 .tools/dev-cache")
	return runScript(ctx, root, strings.Join(script, "\n"), dir)
}

func runScript(ctx context.Context, dir, script string, args ...string) error {
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-exc", script, "-"}, args...)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// user is an ordinary user whose shell and home directory have credentials for AWS.
type user struct {
	t *testing.T
	// repo is the repository at a path that the user can reach.
	home, repo string
	env        []string
}

func newUser(t *testing.T) *user {
	// The mounts are not below the home directory, so that its removal can never reach the repository.
	shared := testkit.Must(os.MkdirTemp("/run", ""))(t)
	require.NoError(t, os.Chmod(shared, 0o755))
	require.NoError(t, os.Chmod(filepath.Dir(binary), 0o755))
	for name, source := range map[string]string{"/repo": testkit.Must(process.Root())(t), "/bin": filepath.Dir(binary)} {
		require.NoError(t, os.Mkdir(shared+name, 0o755))
		require.NoError(t, syscall.Mount(source, shared+name, "", syscall.MS_BIND|syscall.MS_REC, ""))
	}
	u := &user{t: t, home: testkit.Must(os.MkdirTemp("", "Test user "))(t), repo: shared + "/repo"}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(u.home)) })
	require.NoError(t, os.Chown(u.home, 65534, 65534))
	u.env = []string{
		"HOME=" + u.home,
		"TMPDIR=" + u.home + "/tmp",
		"XDG_CACHE_HOME=" + u.repo + "/.tools/dev-cache",
		"PATH=" + shared + "/bin:" + u.home + "/bin:" + u.repo + "/.tools/pytest/bin:/usr/bin:/bin",
		"PYTEST_ADDOPTS=-p no:cacheprovider --tb=short",
		"AWS_ACCESS_KEY_ID=users-own",
		"AWS_SECRET_ACCESS_KEY=users-own",
		"DEPLOY_TOKEN=users-own",
	}
	succeed(t, u.start("", `cd; mkdir tmp bin .aws
		printf '[own]\naws_access_key_id=users-own\naws_secret_access_key=users-own\n' >.aws/credentials
		printf '#!/bin/sh\nexec python3 -m pytest "$@"\n' >bin/pytest; chmod +x bin/pytest`))
	return u
}

// start runs a script in a directory of the repository.
func (u *user) start(dir, script string) *process.Process {
	args := []string{"--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=KILL", "bash", "-ec", script}
	return start(u.t, process.Options{Path: "setpriv", Args: args, Env: u.env, Dir: filepath.Join(u.repo, dir)})
}

func start(t *testing.T, opts process.Options) *process.Process {
	p := testkit.Must(process.Start(opts))(t)
	t.Cleanup(func() { require.NoError(t, p.Kill()) })
	return p
}

func succeed(t *testing.T, p *process.Process) (output string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	status, err := p.Wait(ctx)
	require.NoError(t, err, p.Output())
	require.Zero(t, status, p.Output())
	return p.Output()
}

// userProcesses returns the command lines of the user's live processes in the tests' network namespace.
func userProcesses(t *testing.T) map[int]string {
	own := testkit.Must(os.Readlink("/proc/self/ns/net"))(t)
	found := map[int]string{}
	for _, dir := range testkit.Must(filepath.Glob("/proc/[0-9]*"))(t) {
		network, _ := os.Readlink(dir + "/ns/net") // a process may end at any time
		status, _ := os.ReadFile(dir + "/status")
		if network == own && strings.Contains(string(status), "\nUid:\t65534\t") {
			line, _ := os.ReadFile(dir + "/cmdline")
			found[testkit.Must(strconv.Atoi(filepath.Base(dir)))(t)] = strings.ReplaceAll(string(line), "\x00", " ")
		}
	}
	return found
}

func awaitNoProcess(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, 30*time.Second, func() (bool, string) {
		left := userProcesses(t)
		return len(left) == 0, fmt.Sprint(left)
	})
}
