package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newCluster(a *app) *cobra.Command {
	group := &cobra.Command{
		Use:   "cluster",
		Short: "Create, manage and inspect a cluster of nodes",
		Args:  cobra.NoArgs,
		Long: `Create, manage and inspect a cluster of nodes.

On the first node, which may be new or already run a one-node cloud:

  spinifex cluster init --nodes 3 --advertise ADDRESS
  spinifex up

On each other node, with one of the tokens that init printed:

  spinifex cluster join ADDRESS
  spinifex up

The first node keeps serving meanwhile. The cluster forms once all nodes are running.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	group.AddCommand(newClusterInit(a), newClusterJoin(a), newClusterToken(a), newClusterLeave(a), newClusterAddress(a),
		newClusterCertificate(a), newClusterRevoke(a), newClusterNATSAccounts(a), newClusterStatus(a),
		newClusterRecover(a))
	return group
}

func newClusterInit(a *app) *cobra.Command {
	var nodes int
	var advertise string
	cmd := &cobra.Command{
		Use:   "init --nodes N --advertise ADDRESS",
		Short: "Create a cluster with this node as its first, and print join tokens for the others",
		Args:  cobra.NoArgs,
		Long: `Create a cluster with this node as its first, and print a join token for each other node.

The node must be stopped. Its existing data becomes the cluster's. Each token admits one node and is
valid for an hour. Anyone who has a token can join and read every secret in the cloud.

Until the cluster has formed, you can run the command again to change the number of nodes or the
address, or after an interruption. Nodes that have joined remain members, and earlier tokens become
invalid.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.checkAdvertise(advertise); err != nil {
				return err
			}
			cfg, err := a.load()
			if err != nil {
				return err
			}
			tokens, err := operator.InitCluster(cmd.Context(), cfg, nodes, advertise, a.logger(cfg))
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
				fmt.Fprintf(w, ", then on each other node within an hour:\n\n")
				fmt.Fprintf(w, "  spinifex cluster join %s && spinifex up\n\n", addr)
				fmt.Fprintf(w, "with one of these tokens when it asks:\n\n")
				for _, token := range tokens {
					fmt.Fprintln(w, token)
				}
			})
		},
	}
	cmd.Flags().IntVar(&nodes, "nodes", 0, "number of nodes in the cluster, 3 or more")
	cmd.Flags().StringVar(&advertise, "advertise", "", "IP address at which the other nodes reach this one")
	_ = cmd.MarkFlagRequired("nodes") // fails only for a flag that does not exist
	_ = cmd.MarkFlagRequired("advertise")
	return cmd
}

func newClusterJoin(a *app) *cobra.Command {
	var token, tokenFile, advertise string
	cmd := &cobra.Command{
		Use:   "join ADDRESS",
		Short: "Join this node to the cluster at an address",
		Args:  cobra.ExactArgs(1),
		Long: `Join this node to a cluster. ADDRESS is any of its nodes, with a port if that is not 6223.

The join token is read from --token-file, or else from the variable SPINIFEX_JOIN_TOKEN, or else
from the first line of standard input. --token also works, but every user of this machine can read
it there.

The node must be new or have left its cluster; its data from that cluster is deleted once it is
admitted. Afterwards, start it with spinifex up. If the command is interrupted, run it again with
the same token.`,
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
			state, err := operator.JoinCluster(cmd.Context(), cfg, args[0], token, advertise, a.say)
			if err != nil {
				return failed(err)
			}
			result := map[string]any{"cluster": state.ID, "node": state.Node, "nodes": state.Nodes}
			return a.print(result, func(w io.Writer) {
				fmt.Fprintf(w, "%s has joined the cluster %s. Start it with spinifex up.\n", state.Node, state.ID)
			})
		},
	}
	cmd.Flags().StringVar(&token, "token", "", "the join token; other users can see it in the process list")
	cmd.Flags().StringVar(&tokenFile, "token-file", "", "file that contains the join token")
	cmd.MarkFlagsMutuallyExclusive("token", "token-file")
	cmd.Flags().StringVar(&advertise, "advertise", "",
		"IP address at which the other nodes reach this one (default: the local address used to reach ADDRESS)")
	return cmd
}

// checkAdvertise requires an IP address, and warns if it is not on this machine.
func (a *app) checkAdvertise(advertise string) error {
	ip, err := nodeAddress("--advertise", advertise)
	if err == nil && !node.OwnAddress(ip) {
		a.say("--advertise = " + advertise + " is not an address of this machine: " +
			"the other nodes can reach it only if it is forwarded")
	}
	return err
}

// nodeAddress parses a node's address. what names it in the error.
func nodeAddress(what, addr string) (net.IP, error) {
	ip := net.ParseIP(addr)
	if ip == nil || ip.IsUnspecified() || ip.IsMulticast() {
		return nil, fmt.Errorf("%s = %q: expected the IP address at which the other nodes reach this one", what, addr)
	}
	return ip, nil
}

func newClusterAddress(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "address NODE=ADDRESS...",
		Short: "Update the addresses of cluster members on this stopped node",
		Args:  cobra.MinimumNArgs(1),
		Long: `Update the IP addresses of cluster members on this node, which must be stopped.

If one node has moved, run this on that node with its new address; the others learn it when the node
starts. If most nodes have moved, for example to another network, stop all of them and give each one
all the new addresses.`,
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
			if err := operator.SetNodeAddresses(cfg, hosts); err != nil {
				return failed(err)
			}
			return a.print(map[string]any{"node": cfg.Node.Name, "addresses": hosts}, func(w io.Writer) {
				fmt.Fprintf(w, "%s has saved the new addresses. Start it with spinifex up.\n", cfg.Node.Name)
			})
		},
	}
}

func newClusterLeave(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "leave NODE",
		Short: "Permanently remove another node, running or dead, from the cluster",
		Args:  cobra.ExactArgs(1),
		Long: `Permanently remove another node, running or dead, from the cluster.

A running node hands over its leases and streams and then stops. Its replicas are re-created on
nodes that have none, and it no longer counts towards any quorum. The command fails if it would lose
data or leave too few running nodes. The same or another machine can later join under the node's
name with a new token.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout <= 0 {
				return fmt.Errorf("--timeout = %s: expected a positive duration", timeout)
			}
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				const advice = "run the command again to continue"
				err := runWithin(cmd.Context(), timeout, advice, func(ctx context.Context) error {
					return operator.Leave(ctx, cfg, conn, args[0], a.say)
				})
				if err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"node": args[0], "left": true}, func(w io.Writer) {
					fmt.Fprintf(w, "%s has left the cluster\n", args[0])
				})
			})
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 5*time.Minute, "give up after this long")
	return cmd
}
