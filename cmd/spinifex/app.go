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
	"github.com/mulgadc/spinifex/runtime/daemon"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	// connectTimeout bounds how long a command that looks at a cloud tries to reach it.
	connectTimeout = 5 * time.Second
	// startingTimeout does it where no process has the node's store: one may be starting.
	startingTimeout = time.Second
)

// app is what the commands share: the outside world and the flags that all have.
type app struct {
	environ        []string
	host           config.Host
	stdout, stderr io.Writer

	configFile, dataDir, nats, node, output string

	// event is that of the command, nil when it is none; cfg and conn are what it has found to work on.
	event *daemon.OperatorCommand
	cfg   *config.Config
	conn  *messaging.Conn
}

func thisHost() config.Host {
	hostname, _ := os.Hostname() // the default name is then "node"
	home, _ := os.UserHomeDir()  // the default directory is then relative, and refused where it matters
	return config.Host{Root: os.Geteuid() == 0, Hostname: hostname, Home: home}
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:   "spinifex",
		Short: "An AWS-compatible private cloud in one binary",
		Long: `An AWS-compatible private cloud in one binary.

"spinifex up" starts a one-node cloud. Settings come from spinifex.toml, from variables
SPINIFEX_<SECTION>_<KEY> and from flags, each overriding the one before.

"spinifex completion bash" makes a shell complete commands and flags, "spinifex man DIRECTORY" writes the
manual pages.

Exit status: 0 done, 1 it failed, 2 the command line or the configuration is wrong,
3 the cloud works and something is missing (cluster status), 130 ended by a second signal while it was stopping.`,
		Version:       thisBuild().String(),
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		PersistentPreRunE: func(*cobra.Command, []string) error {
			if a.output != "text" && a.output != "json" {
				return fmt.Errorf("--output = %q: want text or json", a.output)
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
	flags.StringVar(&a.configFile, "config", "", "configuration file (SPINIFEX_CONFIG; default "+config.DefaultFile(a.environ, a.host)+", if it exists)")
	flags.StringVar(&a.dataDir, "data-dir", "", "data directory of the node (node.data_dir)")
	flags.StringVar(&a.nats, "nats", "", "NATS server or cluster to use in place of the embedded server (nats.url)")
	flags.StringVar(&a.node, "node", "", "name of the node (node.name)")
	flags.StringVar(&a.output, "output", "text", "text or json")
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp)) // fails only for a flag that does not exist
	for _, g := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Run a node, or one of its roles:", []*cobra.Command{newUp(a), newDaemon(a), newAWSGW(a), newDNS(a), newVPCD(a), newAgent(a)}},
		{"Look after accounts and their clients:", []*cobra.Command{newAccount(a), newQuota(a), newAudit(a), newEnv(a), newHost(a), newConsole(a), newCA(a)}},
		{"Look after machines and storage:", []*cobra.Command{newMachines(a), newImages(a), newObjects(a), newGC(a)}},
		{"Serve models:", []*cobra.Command{newModels(a), newModelUsage(a)}},
		{"Look after the cloud:", []*cobra.Command{newDoctor(a), newCluster(a), newNode(a), newLocks(a), newBucket(a), newNetwork(a), newBackup(a), newRestore(a)}},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = g.title
			root.AddCommand(c)
		}
	}
	root.AddCommand(newMan(a), newVersion(a))
	checkUsage(root)
	a.auditCommands(root)
	return root
}

// load reads the configuration. Its errors are those of usage.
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
		a.beginEvent(cfg)
	}
	return cfg, err
}

func (a *app) logger(cfg *config.Config) *slog.Logger {
	return telemetry.NewLogger(a.stderr, cfg.Log.Level, cfg.Log.Format == config.LogJSON)
}

// connect connects a command to the cloud: at nats.url, or to the embedded server of the data directory.
func (a *app) connect(ctx context.Context, cfg *config.Config) (*messaging.Conn, error) {
	// A lock that is broken must not be written by a buffer after the command has given up.
	opts, err := operator.ExternalNATS(cfg)
	if err != nil {
		return nil, failed(err)
	}
	opts.Name, opts.NoReconnectBuffer = cfg.Node.Name+"/cli", true
	if opts.URL == "" {
		client, err := node.ReadClient(cfg.Node.DataDir, node.RoleOperator)
		if errors.Is(err, fs.ErrNotExist) {
			if state, _ := cluster.ReadState(cfg.Node.DataDir); state != nil && state.Stage == cluster.Joined {
				return nil, failed(fmt.Errorf("%s has joined a cluster that has not formed yet, or was not started since: spinifex cluster status on the first node says who is missing", cfg.Node.Name))
			}
			return nil, failed(fmt.Errorf("no NATS server has run in %s yet: start spinifex up, or name another place with --data-dir or --nats", cfg.Node.DataDir))
		}
		if err != nil {
			return nil, failed(err)
		}
		opts.URL, opts.User, opts.Password = client.URL, client.User, client.Password
	}
	timeout, silent := connectTimeout, fmt.Errorf("no answer from %s within %v, is it running?", config.RedactURL(opts.URL), connectTimeout)
	stopped := cfg.NATS.URL == "" && !storeRuns(cfg.Node.DataDir)
	if stopped {
		timeout, silent = startingTimeout, fmt.Errorf("spinifex does not run in %s: start spinifex up", cfg.Node.DataDir)
	}
	waiting, cancel := context.WithTimeoutCause(ctx, timeout, silent)
	defer cancel()
	conn, err := messaging.Connect(waiting, opts)
	if stopped && errors.Is(err, silent) {
		err = silent // why there is no connection is said
	}
	return conn, failed(err)
}

// storeRuns reports whether the process lives that was the last to run the NATS server of a data directory.
func storeRuns(dataDir string) bool {
	text, err := os.ReadFile(filepath.Join(dataDir, "roles", string(node.RoleNATS), "lock"))
	if err != nil {
		return true // who can tell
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
	err = do(cfg, conn)
	a.endEvent(err)
	return err
}
