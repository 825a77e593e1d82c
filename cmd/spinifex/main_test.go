package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/daemon"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// spinifex runs the program in an environment that has nothing but a home directory of the test.
func spinifex(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs testkit.Buffer
	status = run(t.Context(), args, environ(t), &out, &errs)
	return status, out.String(), errs.String()
}

// environ keeps the test away from the files of whoever runs it.
func environ(t *testing.T) []string {
	empty := filepath.Join(t.TempDir(), "empty.toml")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	return []string{"SPINIFEX_CONFIG=" + empty}
}

func TestUsage(t *testing.T) {
	config := filepath.Join(t.TempDir(), "spinifex.toml")
	require.NoError(t, os.WriteFile(config, []byte("[dns]\nlisen = \"127.0.0.1:53\"\n"), 0o600))
	for name, tc := range map[string]struct {
		args []string
		want string
	}{
		"unknown command":     {[]string{"dance"}, `unknown command "dance"`},
		"unknown flag":        {[]string{"up", "--dance"}, "unknown flag: --dance: see spinifex up --help"},
		"flag like another":   {[]string{"up", "--dta-dir", "x"}, "did you mean --data-dir?"},
		"command like others": {[]string{"locks", "lss"}, `unknown command "lss" for "spinifex locks", did you mean spinifex locks ls?`},
		"command further in": {[]string{"statu"},
			`unknown command "statu" for "spinifex", did you mean ` +
				`spinifex backups status or spinifex ceph status or spinifex cluster status or spinifex images status`},
		"no such account":     {[]string{"account", "root-key", "me"}, `account "me": expected 12 digits`},
		"icmp with a port":    {[]string{"network", "trace", "eni-1", "10.0.0.1", "80", "--protocol", "icmp"}, "icmp has no ports"},
		"tcp without a port":  {[]string{"network", "trace", "eni-1", "10.0.0.1"}, "tcp needs a port"},
		"unlimited, twice":    {[]string{"quota", "set", "000000000001", "ec2.vpcs", "7", "-1"}, "accepts 2 arg(s), received 3"},
		"no time":             {[]string{"audit", "--since", "1x"}, "expected a duration such as 30m, 12h or 7d"},
		"unknown output":      {[]string{"version", "--output", "xml"}, `--output = "xml": expected text or json`},
		"unknown key":         {[]string{"up", "--config", config}, "dns.lisen: unknown key, did you mean dns.listen?"},
		"unknown key, daemon": {[]string{"daemon", "--config", config}, "dns.lisen"},
		"unknown key, locks":  {[]string{"locks", "ls", "--config", config}, "dns.lisen"},
		"bad flag value":      {[]string{"up", "--node", "A_B"}, `--node: node.name = "A_B"`},
		"missing file":        {[]string{"up", "--config", config + ".absent"}, "no such file"},
		"arguments":           {[]string{"up", "now"}, "unknown command"},
		"no key":              {[]string{"locks", "show"}, "usage: spinifex locks show KEY"},
		"no generation":       {[]string{"locks", "break", "k", "--reason", "x"}, `"generation" not set`},
		"no node":             {[]string{"locks", "transfer", "k"}, `"to" not set`},
		"no address":          {[]string{"cluster", "init", "--nodes", "3", "--advertise", "0.0.0.0"}, `--advertise = "0.0.0.0": expected the IP address`},
		"not yes":             {[]string{"locks", "rebuild"}, "--yes is missing"},
		"no reason":           {[]string{"locks", "break", "k", "--generation", "3", "--reason", " "}, "--reason is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			status, stdout, stderr := spinifex(t, tc.args...)
			assert.Equal(t, exitUsage, status)
			assert.Contains(t, stderr, tc.want)
			assert.Empty(t, stdout)
		})
	}
}

func TestUsage_EveryGroupRejectsUnknownCommand(t *testing.T) {
	var check func(group *cobra.Command)
	check = func(group *cobra.Command) {
		if !group.HasSubCommands() {
			return
		}
		status, _, stderr := spinifex(t, append(strings.Fields(group.CommandPath())[1:], "dance")...)
		assert.Equal(t, exitUsage, status, group.CommandPath())
		assert.Contains(t, stderr, `unknown command "dance"`, group.CommandPath())
		for _, c := range group.Commands() {
			check(c)
		}
	}
	check(newRoot(&app{}))
}

func TestHelpNamesEveryCommand(t *testing.T) {
	status, stdout, _ := spinifex(t)
	assert.Equal(t, exitDone, status)
	for _, command := range []string{"up", "daemon", "awsgw", "dns", "locks", "bucket", "version", "completion", "man", "--data-dir", "--nats", "--output", "--version"} {
		assert.Contains(t, stdout, command)
	}
}

// Commands may leave it to their work to judge the arguments.
func TestEveryCommandChecksItsArguments(t *testing.T) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		assert.NotPanics(t, func() { _ = c.ValidateArgs([]string{"edge/awsgw"}) }, c.CommandPath())
		for _, below := range c.Commands() {
			visit(below)
		}
	}
	visit(newRoot(&app{}))

	status, stdout, stderr := spinifex(t, "cluster", "nats-accounts", "edge/awsgw")
	assert.Equal(t, exitDone, status, stderr)
	assert.Contains(t, stdout, "$EDGE_AWSGW_PASSWORD")
}

func TestVersion(t *testing.T) {
	status, stdout, _ := spinifex(t, "version")
	assert.Equal(t, exitDone, status)
	assert.True(t, strings.HasPrefix(stdout, "spinifex v"), stdout)
	_, stdout, _ = spinifex(t, "version", "--output", "json")
	_, short, _ := spinifex(t, "--version")
	assert.Equal(t, thisBuild().String()+"\n", short)
	var b build
	require.NoError(t, json.Unmarshal([]byte(stdout), &b))
	assert.Equal(t, thisBuild(), b)
}

// TestANodeThatWaits: it runs, and has no NATS server before its cluster forms.
func TestANodeThatWaits(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "cluster"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cluster", "state.json"), []byte(`{"version": 1, "stage": "joined"}`), 0o600))
	status, _, stderr := spinifex(t, "cluster", "status", "--data-dir", dir)
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "has joined a cluster that has not formed yet")
}

func TestNothingToConnectTo(t *testing.T) {
	t.Parallel()
	status, _, stderr := spinifex(t, "locks", "ls", "--data-dir", filepath.Join(t.TempDir(), "absent"))
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "start spinifex up")
	stopped := t.TempDir() // as one that has been killed leaves it
	for name, text := range map[string]string{"nats/operator.json": `{"url": "nats://127.0.0.1:1"}`, "roles/nats/lock": fmt.Sprint(1 << 30)} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(stopped, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(stopped, name), []byte(text), 0o600))
	}
	status, _, stderr = spinifex(t, "locks", "ls", "--data-dir", stopped)
	assert.Equal(t, exitFailed, status)
	assert.Equal(t, "spinifex: spinifex is not running in "+stopped+": start it with spinifex up\n", stderr)
	status, _, stderr = spinifex(t, "bucket", "audit", "--nats", "nats://u:topsecret@127.0.0.1:1", "--output", "json")
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "nats://u:xxxxx@127.0.0.1:1")
	assert.NotContains(t, stderr, "topsecret")
}

// startStore runs an embedded NATS server in a data directory, as spinifex daemon does, and returns the
// directory and a connection.
func startStore(t *testing.T) (string, *messaging.Conn) {
	t.Helper()
	data, err := node.OpenDataDir(t.TempDir(), node.RoleNATS)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, data.Close()) })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	srv, err := node.StartNATS(ctx, node.NATSOptions{Listen: "127.0.0.1:0", Node: "n1", Data: data, Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(srv.Stop)
	conn, err := messaging.Connect(ctx, messaging.Options{Name: "test", InProcess: srv, User: srv.Client().User, Password: srv.Client().Password})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return data.Path(), conn
}

func TestLocksOfACloud(t *testing.T) {
	dir, conn := startStore(t)
	status, _, stderr := spinifex(t, "locks", "ls", "--data-dir", dir)
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "no daemon has started")

	lease := kvsync.NewLease(kvstore.OpenSyncBucket(conn.JetStream()), "dns.reconcile", "n9/daemon", time.Minute)
	tok, err := lease.TryLock(t.Context())
	require.NoError(t, err)

	status, stdout, stderr := spinifex(t, "locks", "ls", "--data-dir", dir)
	require.Equal(t, exitDone, status, stderr)
	lines := strings.Split(stdout, "\n")
	assert.Equal(t, []string{"KEY", "HOLDER", "GENERATION", "AGE", "REMAINING", "CONTENDERS"}, strings.Fields(lines[0]))
	fields := strings.Fields(lines[1])
	assert.Equal(t, "dns.reconcile", fields[0])
	assert.Equal(t, "n9/daemon", fields[1])
	assert.Equal(t, "unconfirmed", fields[4])

	_, stdout, _ = spinifex(t, "locks", "ls", "--data-dir", dir, "--output", "json")
	var list []lockadmin.Lock
	require.NoError(t, json.Unmarshal([]byte(stdout), &list))
	require.Len(t, list, 1)
	assert.Equal(t, tok.Generation, list[0].Generation)

	_, stdout, _ = spinifex(t, "locks", "show", "dns.reconcile", "--data-dir", dir)
	assert.Contains(t, stdout, "n9/daemon")
	status, _, stderr = spinifex(t, "locks", "show", "absent", "--data-dir", dir)
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "absent")

	ctx, cancel := context.WithCancel(t.Context())
	var watched, watchErr testkit.Buffer
	ended := make(chan int, 1)
	go func() {
		ended <- run(ctx, []string{"locks", "watch", "--data-dir", dir, "--output", "json"}, environ(t), &watched, &watchErr)
	}()
	sees := func(whys ...string) {
		t.Helper()
		testkit.Eventually(t, 10*time.Second, func() (bool, string) {
			text := watched.String()
			return slices.ContainsFunc(whys, func(why string) bool { return strings.Contains(text, `"why":"`+why+`"`) }), text + watchErr.String()
		})
	}
	sees("acquired")
	assert.Contains(t, watched.String(), `"age_ms":`, "the key was held before the watch began")
	generation := []string{"--generation", strings.Fields(lines[1])[2]}
	status, _, stderr = spinifex(t, "locks", "break", "dns.reconcile", "--reason", "test", "--data-dir", dir, "--generation", "1")
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "not 1")
	status, stdout, stderr = spinifex(t, append([]string{"locks", "break", "dns.reconcile", "--reason", "test", "--data-dir", dir}, generation...)...)
	require.Equal(t, exitDone, status, stderr)
	assert.Contains(t, stdout, "is free")
	sees("broken", "released") // the reason is gone with the record when the watch comes to it late
	cancel()
	assert.Equal(t, exitDone, <-ended)
}

func TestLocksDoctorAndRebuild(t *testing.T) {
	t.Parallel()
	dir, conn := startStore(t)
	status, stdout, stderr := spinifex(t, "locks", "doctor", "--data-dir", dir)
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "faults: 1")
	assert.Contains(t, stdout, "fault: the bucket spinifex-sync does not exist -> spinifex up\n")

	_, err := kvstore.OpenSyncBucket(conn.JetStream()).KV(t.Context())
	require.NoError(t, err)
	status, stdout, stderr = spinifex(t, "locks", "doctor", "--data-dir", dir)
	assert.Equal(t, exitDone, status, stderr)
	assert.Contains(t, stdout, "note: cannot verify that the NATS servers sync")
	assert.Contains(t, stdout, "no faults found in the locks")
	status, stdout, _ = spinifex(t, "locks", "doctor", "--data-dir", dir, "--output", "json")
	assert.Equal(t, exitDone, status)
	var found []finding.Finding
	require.NoError(t, json.Unmarshal([]byte(stdout), &found))
	require.Len(t, found, 1)
	assert.False(t, found[0].Fault)

	status, _, stderr = spinifex(t, "locks", "rebuild", "--yes", "--data-dir", dir)
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "needs no rebuild")
	env := append(environ(t), "SPINIFEX_LOCKS_TTL=3s")
	var out, errs testkit.Buffer
	status = run(t.Context(), []string{"locks", "rebuild", "--yes", "--force", "--data-dir", dir, "--output", "json"}, env, &out, &errs)
	require.Equal(t, exitDone, status, errs.String())
	assert.Contains(t, errs.String(), "creating the new one in 3s")
	var done lockadmin.RebuildResult
	require.NoError(t, json.Unmarshal([]byte(out.String()), &done))
	assert.NotZero(t, done.FirstSequence)
	status, _, stderr = spinifex(t, "locks", "doctor", "--data-dir", dir)
	assert.Equal(t, exitDone, status, stderr)
}

func TestBucketAudit(t *testing.T) {
	dir, conn := startStore(t)
	_, err := kvstore.Open(conn.JetStream(), "spinifex-good").KV(t.Context())
	require.NoError(t, err)
	status, stdout, stderr := spinifex(t, "bucket", "audit", "--data-dir", dir)
	require.Equal(t, exitDone, status, stderr)
	assert.Contains(t, stdout, "spinifex-good")
	assert.Contains(t, stdout, "1 of 1")

	// A bucket that another program has made, with direct reads.
	_, err = conn.JetStream().CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "foreign"})
	require.NoError(t, err)
	status, stdout, stderr = spinifex(t, "bucket", "audit", "--data-dir", dir, "--output", "json")
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "buckets with problems: foreign")
	var reports []kvstore.BucketReport
	require.NoError(t, json.Unmarshal([]byte(stdout), &reports))
	require.Len(t, reports, 2)
	assert.NotEmpty(t, reports[0].Drift)
}

func TestSettingsAreForAShell(t *testing.T) {
	var out bytes.Buffer
	a := &app{stdout: &out, output: "text"}
	a.printSettings(daemon.Info{})
	assert.Empty(t, out.String(), "no gateway, no settings")
	info := daemon.Info{Client: awsgw.ClientConfig{ConfigFile: "/d/config", CredentialsFile: "/d/credentials", Profile: "p", Endpoint: "http://127.0.0.1:9999"}}
	a.printSettings(info)
	assert.Equal(t, info.Client.Exports(), out.String())
	out.Reset()
	a.output = "json"
	a.printSettings(info)
	assert.JSONEq(t, `{"AWS_CONFIG_FILE": "/d/config", "AWS_SHARED_CREDENTIALS_FILE": "/d/credentials", "AWS_PROFILE": "p", "AWS_ENDPOINT_URL": "http://127.0.0.1:9999"}`, out.String())
}

func TestBackupsHaveNamesOfTheirOwn(t *testing.T) {
	dir := t.TempDir()
	at := time.Date(2026, 12, 24, 19, 53, 15, 0, time.UTC)
	assert.Equal(t, "spinifex-20261224-195315.backup", backupFile("", at))
	assert.Equal(t, filepath.Join(dir, "mine"), backupFile(filepath.Join(dir, "mine"), at))
	_, err := newestBackup(dir)
	require.ErrorContains(t, err, "contains no file named spinifex-*.backup")
	for _, later := range []time.Duration{time.Hour, 0} {
		require.NoError(t, os.WriteFile(backupFile(dir, at.Add(later)), nil, 0o600))
	}
	newest, err := newestBackup(dir)
	require.NoError(t, err)
	assert.Equal(t, filepath.Join(dir, "spinifex-20261224-205315.backup"), newest)
}

// Each command has a page, in which no text is taken for a request of the formatter.
func TestManualPages(t *testing.T) {
	dir := t.TempDir()
	status, stdout, stderr := spinifex(t, "man", dir)
	require.Equal(t, exitDone, status, stderr)
	assert.Contains(t, stdout, dir)
	for _, name := range commands(newRoot(&app{})) {
		if name == "container-health" { // hidden
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, "spinifex-"+strings.ReplaceAll(name, " ", "-")+".1"))
		require.NoError(t, err)
		assert.Contains(t, string(text), ".SH SYNOPSIS\n.B spinifex ")
	}
	text, err := os.ReadFile(filepath.Join(dir, "spinifex-quota.1"))
	require.NoError(t, err)
	assert.Contains(t, string(text), ".BR spinifex-quota-set (1)\n")
	assert.Equal(t, "\\&.x \\-1\n\\&'y \\e", roff(".x -1\n'y \\"))
}

func TestEnvironmentForAWSClients(t *testing.T) {
	dir := t.TempDir()
	status, _, stderr := spinifex(t, "env", "--data-dir", dir)
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, stderr, "start spinifex up")
	client, err := awsgw.WriteClientConfig(filepath.Join(dir, "aws"), awsgw.ClientCredentials{
		AccessKeyID: "AKIA1", SecretAccessKey: "s3cret", Region: "us-east-1", Endpoint: "http://127.0.0.1:9999",
	})
	require.NoError(t, err)
	status, stdout, stderr := spinifex(t, "env", "--data-dir", dir)
	require.Equal(t, exitDone, status, stderr)
	assert.Equal(t, client.Exports()+awsgw.Function, stdout)
	_, stdout, _ = spinifex(t, "env", "--data-dir", dir, "--output", "json")
	var settings map[string]string
	require.NoError(t, json.Unmarshal([]byte(stdout), &settings))
	assert.Equal(t, client.Settings(), settings)
}

func TestMillis(t *testing.T) {
	assert.Equal(t, "0.4s", millis(432))
	assert.Equal(t, "2m5s", millis(125_400))
}

// The join token need not stand on the command line, where every user of the machine can read it.
func TestJoinTokenFrom(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte("of the file\n"), 0o600))
	environ := []string{"SPINIFEX_JOIN_TOKEN=of the variable"}
	for _, tc := range []struct {
		stdin, flag, file string
		environ           []string
		want              string
	}{
		{"of standard input\nmore", "of the flag", "", environ, "of the flag"},
		{"of standard input\nmore", "", file, environ, "of the file"},
		{"of standard input\nmore", "", "", environ, "of the variable"},
		{"of standard input\nmore", "", "", nil, "of standard input"},
		{"of standard input", "", "", nil, "of standard input"},
	} {
		a := &app{environ: tc.environ, stderr: io.Discard}
		got, err := a.joinToken(t.Context(), strings.NewReader(tc.stdin), tc.flag, tc.file)
		require.NoError(t, err)
		assert.Equal(t, tc.want, got)
	}
	_, err := (&app{stderr: io.Discard}).joinToken(t.Context(), strings.NewReader("\n"), "", "")
	require.EqualError(t, err, "standard input contains no join token")
}

// A token that is typed is not left on the screen, and the terminal is as before afterwards, also after an interrupt.
func TestJoinTokenIsNotShown(t *testing.T) {
	for name, act := range map[string]func(t *testing.T, keyboard *os.File, interrupt func()){
		"typed": func(t *testing.T, keyboard *os.File, _ func()) {
			_, err := keyboard.WriteString("secret\n")
			require.NoError(t, err)
		},
		"interrupted": func(_ *testing.T, _ *os.File, interrupt func()) { interrupt() },
	} {
		t.Run(name, func(t *testing.T) {
			keyboard, tty := terminal(t)
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			before, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
			require.NoError(t, err)
			require.NotZero(t, before.Lflag&unix.ECHO)
			var got string
			read := make(chan error, 1)
			go func() {
				var err error
				got, err = (&app{stderr: io.Discard}).joinToken(ctx, tty, "", "")
				read <- err
			}()
			testkit.Eventually(t, time.Minute, func() (bool, string) {
				now, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
				require.NoError(t, err)
				return now.Lflag&unix.ECHO == 0, "what is typed is shown"
			})
			act(t, keyboard, func() { cancel(errors.New("interrupt signal received")) })
			if err := <-read; name == "typed" {
				require.NoError(t, err)
				assert.Equal(t, "secret", got)
			} else {
				require.ErrorContains(t, err, "interrupt signal received")
			}
			after, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
			require.NoError(t, err)
			assert.Equal(t, before.Lflag, after.Lflag)
		})
	}
}

// terminal makes a pair of what is typed into and what a program reads.
func terminal(t *testing.T) (keyboard, tty *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	require.NoError(t, err)
	t.Cleanup(func() { keyboard.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { tty.Close() })
	return keyboard, tty
}
