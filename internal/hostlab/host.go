package hostlab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Overlay makes the test's changes to a directory private, and discards them at its end.
func Overlay(t *testing.T, dir string) {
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

// Isolate gives the test a host without a local resolver or an earlier setup.
func Isolate(t *testing.T) {
	t.Helper()
	Overlay(t, "/etc")
	Overlay(t, "/usr/local/share")
	for _, name := range []string{
		"/etc/resolv.conf", "/etc/spinifex", "/etc/dnsmasq.conf", "/etc/dnsmasq.d",
		"/etc/ca-certificates/update.d", // its hooks write to other directories
	} {
		require.NoError(t, os.RemoveAll(name))
	}
	WriteFile(t, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
}

// WriteFile writes an executable file, and creates its directory.
func WriteFile(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o755))
}

// InternetAddr is what the test's upstream DNS server returns for every name.
const InternetAddr = "203.0.113.7"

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

// InstallDnsmasq makes dnsmasq the host's resolver, with a second one as the internet.
func InstallDnsmasq(t *testing.T) {
	t.Helper()
	dnsmasq, err := exec.LookPath("dnsmasq")
	if err != nil {
		dnsmasq = "/usr/sbin/dnsmasq"
	}
	internet := exec.CommandContext(t.Context(), dnsmasq, "--no-daemon", "--conf-file=/dev/null", "--no-resolv",
		"--port=5353", "--address=/#/"+InternetAddr)
	require.NoError(t, internet.Start())
	t.Cleanup(func() { _ = internet.Wait() }) // the context has killed it

	WriteFile(t, "/etc/dnsmasq.conf", "no-resolv\nserver=127.0.0.1#5353\n")
	WriteFile(t, "/etc/dnsmasq.d/local.conf", "# the user's own\n")
	WriteFile(t, "/etc/init.d/dnsmasq", fmt.Sprintf(initScript, dnsmasq))
	service := func(action string) {
		out, err := exec.Command("/etc/init.d/dnsmasq", action).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	service("restart")
	t.Cleanup(func() { service("stop") })
}
