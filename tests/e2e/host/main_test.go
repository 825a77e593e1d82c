package host

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testnet"
)

var binary string

func TestMain(m *testing.M) {
	testnet.Main(m, cloud.BuildReleased(&binary), func(dir string) { binary = filepath.Join(dir, "spinifex") })
}

// overlay makes the test's changes to a directory private, and discards them at its end.
func overlay(t *testing.T, dir string) {
	t.Helper()
	layers, err := os.MkdirTemp("/run", "overlay") // a tmpfs of these tests
	require.NoError(t, err)
	upper, work := filepath.Join(layers, "upper"), filepath.Join(layers, "work")
	require.NoError(t, os.Mkdir(upper, 0o755))
	require.NoError(t, os.Mkdir(work, 0o755))
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", dir, upper, work)
	require.NoError(t, syscall.Mount("overlay", dir, "overlay", 0, options), "this test needs root and overlayfs")
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// isolateHost gives the test a host without a local resolver or an earlier setup.
func isolateHost(t *testing.T) {
	t.Helper()
	overlay(t, "/etc")
	overlay(t, "/usr/local/share")
	for _, name := range []string{
		"/etc/resolv.conf", "/etc/spinifex", "/etc/dnsmasq.conf", "/etc/dnsmasq.d",
		"/etc/ca-certificates/update.d", // its hooks write to other directories
	} {
		require.NoError(t, os.RemoveAll(name))
	}
	writeFile(t, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o755))
}

// internetAddr is what the test's upstream DNS server returns for every name.
const internetAddr = "203.0.113.7"

// initScript stands in for that of Debian's package dnsmasq, which would start a server on the real host.
const initScript = `#!/bin/sh
PATH=/usr/sbin:/usr/bin:/sbin:/bin
start-stop-daemon --stop --quiet --oknodo --signal KILL --pidfile /run/dnsmasq.pid --remove-pidfile
[ "$1" = restart ] || exit 0
for try in $(seq 100); do
  %s --user=root --pid-file=/run/dnsmasq.pid --conf-dir=/etc/dnsmasq.d && exit 0
  sleep 0.1
done
exit 1
`

// installDnsmasq makes dnsmasq the host's resolver, with a second one as the internet.
func installDnsmasq(t *testing.T) {
	t.Helper()
	dnsmasq, err := exec.LookPath("dnsmasq")
	if err != nil {
		dnsmasq = "/usr/sbin/dnsmasq"
	}
	internet := exec.CommandContext(t.Context(), dnsmasq, "--no-daemon", "--conf-file=/dev/null", "--no-resolv",
		"--port=5353", "--address=/#/"+internetAddr)
	require.NoError(t, internet.Start())
	t.Cleanup(func() { _ = internet.Wait() }) // the context has killed it

	writeFile(t, "/etc/dnsmasq.conf", "no-resolv\nserver=127.0.0.1#5353\n")
	writeFile(t, "/etc/dnsmasq.d/local.conf", "# the user's own\n")
	writeFile(t, "/etc/init.d/dnsmasq", fmt.Sprintf(initScript, dnsmasq))
	service := func(action string) {
		out, err := exec.Command("/etc/init.d/dnsmasq", action).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	service("restart")
	t.Cleanup(func() { service("stop") })
}

// shell runs a script in a shell that has evaluated spinifex env, and returns its output.
func shell(t *testing.T, n *cloud.Node, script string) string {
	t.Helper()
	r := n.Shell(fmt.Sprintf(`set -euo pipefail; cd %q
		unset SSL_CERT_FILE SSL_CERT_DIR CURL_CA_BUNDLE
		spinifex() { %q "$@" --config %q; }
		eval "$(spinifex env)"
		%s`, t.TempDir(), binary, n.ConfigFile(), script))
	require.Zero(t, r.Status, "%s%s", r.Stdout, r.Stderr)
	return r.Stdout
}
