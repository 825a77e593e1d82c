package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/telemetry"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/diskguard"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	// connectTimeout limits how long a command tries to reach the cloud.
	connectTimeout = 5 * time.Second
	// startingTimeout applies instead if no process runs the node's NATS server: one may be starting.
	startingTimeout = time.Second
)

// app holds what all commands share: the environment, the output streams and the global flags.
type app struct {
	environ        []string
	host           config.Host
	stdout, stderr io.Writer

	configFile, dataDir, nats, node, output string

	// event is the command's audit event, or nil if it is not audited. cfg and conn are set once they are known.
	event *operator.CommandEvent
	cfg   *config.Config
	conn  *messaging.Conn
}

func thisHost() config.Host {
	hostname, _ := os.Hostname() // the default name is then "node"
	home, _ := os.UserHomeDir()  // the default directory is then relative, and rejected where that matters
	return config.Host{Root: os.Geteuid() == 0, Hostname: hostname, Home: home}
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "spinifex",
		Short: "An AWS-compatible private cloud in one binary",
		Long: `An AWS-compatible private cloud in one binary.

"spinifex up" starts a one-node cloud. Settings come from spinifex.toml, from environment variables
named SPINIFEX_<SECTION>_<KEY>, and from flags; later sources override earlier ones.

"spinifex completion bash" prints a shell completion script, and "spinifex man DIRECTORY" writes the
manual pages.

Exit status: 0 success, 1 failure, 2 invalid command line or configuration, 3 the cloud is degraded
or the result is incomplete, 130 a second signal interrupted the shutdown.`,
		Version:       thisBuild().String(),
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		PersistentPreRunE: func(*cobra.Command, []string) error {
			if a.output != "text" && a.output != "json" {
				return fmt.Errorf("--output = %q: expected text or json", a.output)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetOut(a.stdout)
	root.SetErr(a.stderr)
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(unknownFlag)
	flags := root.PersistentFlags()
	flags.StringVar(&a.configFile, "config", "",
		"configuration file (SPINIFEX_CONFIG; default "+config.DefaultFile(a.environ, a.host)+", if it exists)")
	flags.StringVar(&a.dataDir, "data-dir", "", "data directory of the node (node.data_dir)")
	flags.StringVar(&a.nats, "nats", "", "NATS server or cluster to use instead of the embedded server (nats.url)")
	flags.StringVar(&a.node, "node", "", "name of the node (node.name)")
	flags.StringVar(&a.output, "output", "text", "output format: text or json")
	formats := cobra.FixedCompletions([]string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp)
	_ = root.RegisterFlagCompletionFunc("output", formats) // fails only for a flag that does not exist

	addGroup := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, c := range commands {
			c.GroupID = title
			root.AddCommand(c)
		}
	}
	addGroup("Run a node, or one of its roles:",
		newUp(a), newDev(a), newDaemon(a), newAWSGW(a), newDNS(a), newVPCD(a), newAgent(a))
	addGroup("Manage accounts and clients:",
		newAccount(a), newSCP(a), newQuota(a), newAudit(a), newEvents(a), newMetrics(a), newIgnored(a),
		newEnv(a), newCheck(a), newHost(a), newConsole(a), newCA(a))
	addGroup("Manage machines and storage:",
		newMachines(a), newVolumes(a), newImages(a), newObjects(a), newCeph(a), newGC(a))
	addGroup("Use single sign-on:", newSSO(a), newLogin(a), newLogout(a), newCredentialProcess(a))
	addGroup("Serve models:", newModels(a), newModelUsage(a))
	addGroup("Operate the cloud:",
		newDoctor(a), newCluster(a), newNode(a), newLocks(a), newBucket(a), newNetwork(a), newBackup(a), newRestore(a),
		newResume(a), newCompat(a), newBackups(a), newKeys(a), newSupportBundle(a), newSelftest(a), newUpgrade(a),
		newTables(a))
	root.AddCommand(newMan(a), newVersion(a), newContainerHealth(a))
	checkUsage(root)
	a.auditCommands(root)
	return root
}

// load reads the configuration. Its errors count as usage errors.
func (a *app) load() (*config.Config, error) {
	src := config.Source{File: a.configFile, Environ: a.environ, Host: a.host}
	if src.File == "" {
		src.File = config.Lookup(a.environ, config.EnvPrefix+"CONFIG")
	}
	for _, o := range []config.Override{
		{Key: "node.data_dir", Value: a.dataDir, From: "--data-dir"},
		{Key: "nats.url", Value: a.nats, From: "--nats"},
		{Key: "node.name", Value: a.node, From: "--node"},
	} {
		if o.Value != "" {
			src.Overrides = append(src.Overrides, o)
		}
	}
	cfg, err := config.Load(src)
	if err == nil {
		err = node.RejectThrowaway(cfg.Node.DataDir)
	}
	if err == nil {
		cfg.KeyFile().Passphrase = a.passphraseSource(cfg).get
		a.beginEvent(cfg)
	}
	return cfg, err
}

func (a *app) logger(cfg *config.Config) *slog.Logger {
	return telemetry.NewLogger(a.stderr, cfg.Log.Level, cfg.Log.Format == config.LogJSON)
}

// connect connects a command to the cloud: at nats.url, or to the embedded server of the data directory.
func (a *app) connect(ctx context.Context, cfg *config.Config) (*messaging.Conn, error) {
	opts, _, err := cluster.ExternalNATS(cfg)
	if err != nil {
		return nil, failed(err)
	}
	opts.Name = cfg.Node.Name + "/cli"
	opts.NoReconnectBuffer = true // a buffered write must not break a lock after the command has given up
	if opts.URL == "" {
		client, err := node.ReadClient(cfg.Node.DataDir, node.RoleOperator)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, failed(neverStartedError(cfg))
		}
		if err != nil {
			return nil, failed(err)
		}
		opts.URL = client.URL
		opts.User = client.User
		opts.Password = client.Password
	}
	timeout := connectTimeout
	timeoutErr := fmt.Errorf("no response from %s within %v; is it running?", config.RedactURL(opts.URL), timeout)
	stopped := cfg.NATS.URL == "" && !natsIsRunning(cfg.Node.DataDir)
	if stopped {
		timeout = startingTimeout
		timeoutErr = fmt.Errorf("spinifex is not running in %s: start it with spinifex up", cfg.Node.DataDir)
	} else if cfg.NATS.URL == "" {
		timeoutErr = fmt.Errorf("no response from %s within %v, although spinifex is running in %s: "+
			"its log says what it is waiting for", config.RedactURL(opts.URL), timeout, cfg.Node.DataDir)
	}
	waiting, cancel := context.WithTimeoutCause(ctx, timeout, timeoutErr)
	defer cancel()
	conn, err := messaging.Connect(waiting, opts)
	if stopped && errors.Is(err, timeoutErr) {
		err = timeoutErr // the dial error adds nothing
	}
	return conn, failed(err)
}

// neverStartedError explains why a data directory has no credentials for a NATS server.
func neverStartedError(cfg *config.Config) error {
	state, _ := cluster.ReadState(cfg.Node.DataDir)
	if state != nil && state.Stage == cluster.Joined {
		return fmt.Errorf("%s has joined a cluster that has not formed yet, or has not been started since: "+
			"spinifex cluster status on the first node shows which nodes are missing", cfg.Node.Name)
	}
	return fmt.Errorf("no NATS server has run in %s yet: start spinifex up, "+
		"or select a cloud with --data-dir or --nats", cfg.Node.DataDir)
}

// natsIsRunning reports whether the last process that ran a data directory's NATS server is still alive.
func natsIsRunning(dataDir string) bool {
	text, err := os.ReadFile(filepath.Join(dataDir, "roles", string(node.RoleNATS), "lock"))
	if err != nil {
		return true // unknown, so assume that it is
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return err != nil || !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}

// withCloud loads the configuration, connects and runs a command.
func (a *app) withCloud(ctx context.Context, do func(cfg *config.Config, conn *messaging.Conn) error) error {
	cfg, err := a.load()
	if err != nil {
		return err
	}
	conn, err := a.connect(ctx, cfg)
	if err != nil {
		a.dropEvent()
		return err
	}
	defer conn.Close()
	a.conn = conn
	if a.event != nil { // only audited commands write
		diskguard.RequestRoom(ctx, conn, cfg.Node.Name)
	}
	err = do(cfg, conn)
	a.endEvent(err)
	return err
}
