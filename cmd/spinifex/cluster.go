package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/daemon"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	joinTokenVariable = config.EnvPrefix + "JOIN_TOKEN"
	// maxJoinToken bounds what is read for a join token, in bytes.
	maxJoinToken = 64 << 10
)

func newCluster(a *app) *cobra.Command {
	group := &cobra.Command{
		Use: "cluster", Short: "Form a cluster of nodes, and look at it", Args: cobra.NoArgs,
		Long: `Form a cluster of nodes, and look at it.

On the first node, new or with a cloud that has run alone so far:

  spinifex cluster init --nodes 3 --advertise ADDRESS
  spinifex up

On each other node, with one of the tokens that init has printed:

  spinifex cluster join ADDRESS
  spinifex up

The first node serves all the time; the cluster forms when all the nodes run.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	group.AddCommand(newClusterInit(a), newClusterJoin(a), newClusterToken(a), newClusterLeave(a), newClusterAddress(a), newClusterCertificate(a), newClusterRevoke(a), newClusterNATSAccounts(a), newClusterStatus(a))
	return group
}

func newClusterInit(a *app) *cobra.Command {
	var nodes int
	var advertise string
	cmd := &cobra.Command{
		Use: "init --nodes N --advertise ADDRESS", Short: "Make this node the first of a cluster and print tokens for the others", Args: cobra.NoArgs,
		Long: `Make this node the first of a cluster and print a join token for each other one.

The node must not run meanwhile; what it has served alone so far it brings to the cluster. A token is for one
node and good for an hour; whoever has one can join and read every secret of the cloud.

Until the cluster has formed the command may be run again, for another number of nodes, another address or when it was
interrupted. Nodes that have joined stay in; tokens printed before are good no more.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.checkAdvertise(advertise); err != nil {
				return err
			}
			cfg, err := a.load()
			if err != nil {
				return err
			}
			tokens, err := daemon.InitCluster(cmd.Context(), cfg, nodes, advertise, a.logger(cfg))
			if err != nil {
				return failed(err)
			}
			addr := advertise
			if _, port, _ := net.SplitHostPort(cfg.Cluster.Listen); port != cluster.JoinPort {
				addr = net.JoinHostPort(advertise, port)
			}
			return a.print(map[string]any{"nodes": nodes, "address": addr, "tokens": tokens}, func(w io.Writer) {
				fmt.Fprintf(w, "%s is the first of %d nodes. Start it with spinifex up", cfg.Node.Name, nodes)
				if len(tokens) == 0 {
					fmt.Fprintln(w, "; all others have joined.")
					return
				}
				fmt.Fprintf(w, ", then on each other node within an hour:\n\n  spinifex cluster join %s && spinifex up\n\nwith one of these tokens when it asks:\n\n", addr)
				for _, token := range tokens {
					fmt.Fprintln(w, token)
				}
			})
		},
	}
	cmd.Flags().IntVar(&nodes, "nodes", 0, "how many nodes the cluster shall have, 3 or more")
	cmd.Flags().StringVar(&advertise, "advertise", "", "IP address under which the other nodes reach this one")
	_ = cmd.MarkFlagRequired("nodes") // fails only for a flag that does not exist
	_ = cmd.MarkFlagRequired("advertise")
	return cmd
}

func newClusterJoin(a *app) *cobra.Command {
	var token, tokenFile, advertise string
	cmd := &cobra.Command{
		Use: "join ADDRESS", Short: "Make this node one of the cluster at an address", Args: cobra.ExactArgs(1),
		Long: `Make this node one of the cluster at an address: that of any of its nodes, with a port when it is not 6223.

The join token is that of --token-file, else of the variable SPINIFEX_JOIN_TOKEN, else the first line of standard input.
--token takes it too, where every user of this machine can read it.

The node must be new, or have left its cluster: the records that it has of that one are deleted once it is let in. Start it
with spinifex up afterwards. A command that was interrupted is run again, with the same token.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if advertise != "" {
				if err := a.checkAdvertise(advertise); err != nil {
					return err
				}
			}
			token, err := a.joinToken(cmd.Context(), cmd.InOrStdin(), token, tokenFile)
			if err != nil {
				return err
			}
			cfg, err := a.load()
			if err != nil {
				return err
			}
			state, err := daemon.JoinCluster(cmd.Context(), cfg, args[0], token, advertise, a.say)
			if err != nil {
				return failed(err)
			}
			return a.print(map[string]any{"cluster": state.ID, "node": state.Node, "nodes": state.Nodes}, func(w io.Writer) {
				fmt.Fprintf(w, "%s has joined the cluster %s. Start it with spinifex up.\n", state.Node, state.ID)
			})
		},
	}
	cmd.Flags().StringVar(&token, "token", "", "the join token, for all to see in the list of processes")
	cmd.Flags().StringVar(&tokenFile, "token-file", "", "file with the join token")
	cmd.MarkFlagsMutuallyExclusive("token", "token-file")
	cmd.Flags().StringVar(&advertise, "advertise", "", "IP address under which the other nodes reach this one (default: the one from which it reaches ADDRESS)")
	return cmd
}

// checkAdvertise wants an IP address, and says when it is not this machine's.
func (a *app) checkAdvertise(advertise string) error {
	ip, err := nodeAddress("--advertise", advertise)
	if err == nil && !node.OwnAddress(ip) {
		a.say("--advertise = " + advertise + " is no address of this machine: the other nodes reach it only where something forwards it")
	}
	return err
}

// nodeAddress reads the address of a node, given as what.
func nodeAddress(what, addr string) (net.IP, error) {
	ip := net.ParseIP(addr)
	if ip == nil || ip.IsUnspecified() || ip.IsMulticast() {
		return nil, fmt.Errorf("%s = %q: want the IP address under which the other nodes reach this one", what, addr)
	}
	return ip, nil
}

func newClusterAddress(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "address NODE=ADDRESS...", Short: "Tell this node, which is stopped, where nodes are reached now", Args: cobra.MinimumNArgs(1),
		Long: `Tell this node, which is stopped, under which IP addresses nodes of its cluster are reached now.

Where one node has moved, tell it its own new address; the others learn it when it runs. Where most have, as into another
network, stop all and tell each of them all new addresses.`,
		RunE: func(_ *cobra.Command, args []string) error {
			hosts := map[string]string{}
			for _, arg := range args {
				name, addr, _ := strings.Cut(arg, "=")
				ip, err := nodeAddress(name, addr)
				if err != nil {
					return err
				}
				hosts[name] = ip.String()
			}
			cfg, err := a.load()
			if err != nil {
				return err
			}
			if err := daemon.MoveNodes(cfg, hosts); err != nil {
				return failed(err)
			}
			return a.print(map[string]any{"node": cfg.Node.Name, "addresses": hosts}, func(w io.Writer) {
				fmt.Fprintf(w, "%s knows the new addresses. Start it with spinifex up.\n", cfg.Node.Name)
			})
		},
	}
}

// say tells a step of a command that takes several.
func (a *app) say(step string) { fmt.Fprintf(a.stderr, "spinifex: %s\n", step) }

// joinToken finds the join token where the operator has put it.
func (a *app) joinToken(ctx context.Context, stdin io.Reader, token, file string) (string, error) {
	from := "--token"
	if file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return "", fmt.Errorf("--token-file: %w", err)
		}
		token, from = string(text), "--token-file"
	}
	if token == "" && file == "" {
		token, from = config.Lookup(a.environ, joinTokenVariable), joinTokenVariable
	}
	if token == "" && file == "" {
		fmt.Fprint(a.stderr, "Join token: ")
		from = "standard input"
		line, err := readSecret(ctx, stdin, a.stderr)
		if err != nil {
			return "", fmt.Errorf("the join token: %w", err)
		}
		token = line
	}
	if token = strings.TrimSpace(token); token == "" {
		return "", fmt.Errorf("%s has no join token", from)
	}
	return token, nil
}

// readSecret reads a line, from a terminal without showing it. A terminal shows what is typed again also when ctx ends.
func readSecret(ctx context.Context, stdin io.Reader, prompt io.Writer) (line string, err error) {
	file, ok := stdin.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return readLine(stdin)
	}
	// Not term.ReadPassword: the read may outlive this call, and would then change the terminal behind the caller's back.
	fd := int(file.Fd())
	before, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return "", err
	}
	hidden := *before
	hidden.Lflag = hidden.Lflag&^unix.ECHO | unix.ICANON | unix.ISIG
	hidden.Iflag |= unix.ICRNL
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &hidden); err != nil {
		return "", err
	}
	defer func() {
		fmt.Fprintln(prompt) // nor is the end of the line shown
		err = errors.Join(err, unix.IoctlSetTermios(fd, unix.TCSETS, before))
	}()
	var typed string
	read := make(chan error, 1)
	go func() {
		var err error
		typed, err = readLine(file)
		read <- err
	}()
	select {
	case err := <-read:
		return typed, err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

func readLine(r io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(r, maxJoinToken)).ReadString('\n')
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return line, err
}

func newClusterToken(a *app) *cobra.Command {
	var life time.Duration
	var replace string
	cmd := &cobra.Command{
		Use: "token", Short: "Print another join token, for one node and an hour", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				newToken := daemon.JoinToken
				if replace != "" {
					newToken = func(ctx context.Context, cfg *config.Config, conn *messaging.Conn, life time.Duration) (string, error) {
						return daemon.ReplaceNode(ctx, cfg, conn, life, replace)
					}
				}
				token, err := newToken(cmd.Context(), cfg, conn, life)
				if err != nil {
					return failed(err)
				}
				return a.print(map[string]string{"token": token}, func(w io.Writer) { fmt.Fprintln(w, token) })
			})
		},
	}
	cmd.Flags().DurationVar(&life, "valid", cluster.TokenLife, "how long the token is good, up to 24h")
	cmd.Flags().StringVar(&replace, "replace", "", "name of a node that is gone for good, which a new machine may take")
	return cmd
}

func newClusterLeave(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "leave NODE", Short: "Take another node out of the cluster for good, running or dead", Args: cobra.ExactArgs(1),
		Long: `Take another node out of the cluster for good, running or dead.

A node that runs hands its leases and streams over and stops. Its copies are made on other nodes, where there are any
without one, and it counts for no majority any more. What would lose data, or leave too few nodes that run, is
refused. The same machine, or another one, may join under its name with a new token.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout <= 0 {
				return fmt.Errorf("--timeout = %s: want a time above 0", timeout)
			}
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout, fmt.Errorf("not done within %v, run the command again to go on", timeout))
				defer cancel()
				err := operator.Leave(ctx, cfg, conn, args[0], a.say)
				if err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"node": args[0], "left": true}, func(w io.Writer) {
					fmt.Fprintf(w, "%s has left the cluster\n", args[0])
				})
			})
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 5*time.Minute, "how long it may take")
	return cmd
}

func newClusterStatus(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the nodes, who leads which streams, and how the replicas are", Args: cobra.NoArgs,
		Long: `Show the nodes, who leads which streams, and how the replicas are.

CLOCK is how far a node's clock is from the median of all; nothing depends on it but signatures. DISK is how full the disk
of a node's store is. spinifex doctor says what is wrong and what mends it.

The status is 0 when all is there, 3 when the cloud does its work and something is missing, such as a node or space on a
disk, and 1 when nothing can be stored, or nobody answers.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				status, err := operator.LookAtCluster(cmd.Context(), cfg, conn)
				if err != nil {
					return failed(err)
				}
				if err := a.print(status, func(w io.Writer) { writeStatus(w, status) }); err != nil {
					return err
				}
				switch status.Health {
				case operator.Stopped:
					return failed(errors.New("the cloud stores nothing"))
				case operator.Degraded:
					return &degraded{errors.New("something is missing")}
				}
				return nil
			})
		},
	}
}

func writeStatus(w io.Writer, s *operator.ClusterStatus) {
	if s.Cluster != "" {
		fmt.Fprintf(w, "cluster %s, %s, %d nodes declared\n\n", s.Cluster, s.Stage, s.Declared)
	}
	fmt.Fprintf(w, "%s: %s\n\n", s.Health, s.Summary)
	rows := [][]string{{"NODE", "STATE", "ROLES", "VERSION", "LEADS", "CLOCK", "DISK", "ADDRESS"}}
	for _, n := range s.Nodes {
		state, clock := "up", fmt.Sprintf("%+d ms", n.ClockOffsetMS)
		switch {
		case !n.Up:
			state, clock = "no answer", "-"
		case n.Stuck != "":
			state = "no writes"
		case n.Disk != nil && n.Disk.Full():
			state = "disk full"
		case n.Drained:
			state = "drained"
		}
		rows = append(rows, []string{
			n.Node, state, dash(strings.Join(n.Roles, ",")), dash(n.Version), strconv.Itoa(n.Leads), clock, diskUse(n.Disk), dash(n.Address),
		})
	}
	table(w, rows)
	fmt.Fprintln(w)
	if s.Fault != "" {
		fmt.Fprintf(w, "the streams cannot be looked at: %s\n", s.Fault)
		return
	}
	auditTable(w, s.Buckets)
}

func diskUse(d *node.Disk) string {
	if d == nil || d.Size == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f %%", 100*d.Used())
}

func newDoctor(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "doctor", Short: "Say what is wrong with the cloud and what mends it; status 1 when something is", Args: cobra.NoArgs,
		Long: `Say what is wrong with the nodes, the streams, the locks and the resources of all accounts, such as failed
databases and ECS services that lack tasks: a line each, with the command that fixes it or shows the cause. Anything
that cannot be checked is a fault. Nothing is changed.

Lines that begin with "note" are not wrong, and leave the status at 0.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				found, err := operator.Diagnose(cmd.Context(), cfg, conn)
				if err != nil {
					return failed(err)
				}
				return a.printFindings(found, "everything is well")
			})
		},
	}
}

func newClusterNATSAccounts(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "nats-accounts [HOST/ROLE ...]", Short: "Print the accounts for the configuration of your own NATS servers",
		Long: `Print the accounts for the configuration of NATS servers that you run yourself (nats.url): one for the daemons, and one
for each gateway (awsgw), vpcd, agent or DNS server (dns) that runs in a process of its own, such as edge/awsgw. It lets that
one do what its role needs and nothing else. The passwords are variables of the servers' configuration or environment.`,
		RunE: func(_ *cobra.Command, args []string) error {
			accounts, err := daemon.NATSAccounts(args)
			if err != nil {
				return err
			}
			return a.print(map[string]any{"accounts": accounts}, func(w io.Writer) { fmt.Fprint(w, accounts) })
		},
	}
}

func newClusterCertificate(a *app) *cobra.Command {
	var role, host string
	cmd := &cobra.Command{
		Use: "certificate --role ROLE --host NAME DIRECTORY", Short: "Make a certificate for one role on a host without a NATS server", Args: cobra.ExactArgs(1),
		Long: `Make a certificate for one role on a host without a NATS server, in a directory that is to be moved there.

On that host nats.certificate is the directory, nats.url the addresses of the nodes' NATS servers, such as
tls://10.0.0.1:4222,tls://10.0.0.2:4222, and nats.servers their number; on the nodes nats.listen must let it in. The
certificate is good for 90 days and for what the role needs.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				expires, err := daemon.Certificate(cmd.Context(), cfg, conn, node.Role(role), host, args[0])
				if err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"directory": args[0], "role": role, "host": host, "expires": expires}, func(w io.Writer) {
					fmt.Fprintf(w, "%s has the certificate of %s on %s, good until %s\n", args[0], role, host, expires.Format(time.DateOnly))
				})
			})
		},
	}
	cmd.Flags().StringVar(&role, "role", "", "daemon, vpcd, agent, awsgw or dns")
	cmd.Flags().StringVar(&host, "host", "", "name of the host (node.name there)")
	_ = cmd.MarkFlagRequired("role") // fails only for a flag that does not exist
	_ = cmd.MarkFlagRequired("host")
	return cmd
}

func newClusterRevoke(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "revoke HOST", Short: "Refuse the certificates that a host without a NATS server has had so far", Args: cobra.ExactArgs(1),
		Long: `Refuse the certificates that a host without a NATS server has had so far, and end its connections, within a minute.
One that is made afterwards is good.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				if err := daemon.Revoke(cmd.Context(), cfg, conn, args[0]); err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"host": args[0], "revoked": true}, func(w io.Writer) {
					fmt.Fprintf(w, "the certificates of %s are refused within a minute\n", args[0])
				})
			})
		},
	}
}
