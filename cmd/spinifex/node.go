package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newNode(a *app) *cobra.Command {
	node := &cobra.Command{
		Use:   "node",
		Short: "Take a node out of service, return it to service, or free its name",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	node.AddCommand(newNodeDrain(a), newNodeUncordon(a), newNodeForget(a), newNodeZone(a))
	return node
}

func newNodeDrain(a *app) *cobra.Command {
	opts := operator.DrainOptions{
		OnMove: func(m operator.Moved) {
			fmt.Fprintf(a.stderr, "spinifex: %s moved from %s to %s\n", m.Key, m.From, dash(m.To))
		},
		OnWait: func(r operator.Remaining) {
			fmt.Fprintf(a.stderr, "spinifex: waiting for %s %s: %s\n", r.Kind, r.ID, r.Detail)
		},
	}
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move a node's leases and workloads to other nodes, and list what is left",
		Args:  cobra.ExactArgs(1),
		Long: `Move a node's leases and workloads to other nodes, and keep new ones off it, even after a restart,
until "spinifex node uncordon".

Database primaries are switched over. Load balancers, services' tasks and Kubernetes clusters move.
The command returns when that is done, and lists what is left: "redundant" if its clients will not
notice that the node stops, otherwise "stays".

The node's gateway, DNS server and NATS server keep serving until you stop the node, which lets calls
in progress finish. A node that is down starts drained when it returns.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout <= 0 {
				return fmt.Errorf("--timeout = %s: expected a positive duration", timeout)
			}
			opts.Node = args[0]
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				// Earlier releases had no --restart-instances, so its users expect today's behavior.
				leasesSuffice := !opts.RestartInstances && keeps(cmd.Context(), conn, compat.DrainStatus)
				if leasesSuffice && !cmd.Flags().Changed("timeout") {
					timeout = 2 * time.Minute
				}
				var result operator.DrainResult
				err := runWithin(cmd.Context(), timeout, "", func(ctx context.Context) (err error) {
					result, err = operator.NewNodeAdmin(conn).DrainWorkloads(ctx, cfg, opts)
					return err
				})
				if leasesSuffice && errors.Is(err, operator.ErrStillMoving) && cmd.Context().Err() == nil {
					a.say(err.Error())
					err = nil
				}
				if err != nil {
					printRemaining(a.stderr, result.Remaining)
					return failed(err)
				}
				return a.print(result, func(w io.Writer) {
					fmt.Fprintf(w, "%s is drained, %d leases moved\n", result.Node, len(result.Moved))
					printRemaining(w, result.Remaining)
				})
			})
		},
	}
	cmd.Flags().BoolVar(&opts.Force, "force", false, "drain even if no other node can take over a lease")
	cmd.Flags().BoolVar(&opts.RestartInstances, "restart-instances", false,
		"also restart instances and databases whose volumes are replicated on other nodes")
	cmd.Flags().DurationVar(&timeout, "timeout", 10*time.Minute, "how long to wait for leases and workloads to move")
	return cmd
}

func printRemaining(w io.Writer, remaining []operator.Remaining) {
	if len(remaining) == 0 {
		return
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "KIND\tID\tACCOUNT\tSTATE\tDETAIL")
	for _, r := range remaining {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", r.Kind, r.ID, dash(r.Account), r.State, dash(r.Detail))
	}
	_ = table.Flush()
}

func newNodeUncordon(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "uncordon NODE",
		Short: "Let a drained node take leases and workloads again",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withNodes(cmd.Context(), func(nodes *operator.NodeAdmin) error {
				was, err := nodes.Uncordon(cmd.Context(), args[0])
				if err != nil {
					return failed(err)
				}
				result := map[string]any{"node": args[0], "drained": false, "was_drained": was}
				return a.print(result, func(w io.Writer) {
					if was {
						fmt.Fprintf(w, "%s can acquire leases again\n", args[0])
					} else {
						fmt.Fprintf(w, "%s was not drained\n", args[0])
					}
				})
			})
		},
	}
}

func newNodeForget(a *app) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "forget NODE",
		Short: "Free the name of a node that is permanently gone",
		Args:  cobra.ExactArgs(1),
		Long: `Free the name of a node that is permanently gone, so that another machine can use it. This applies
to nodes that used external NATS servers (nats.url). The node must be stopped and must never start
again. If it has a part of Ceph, the other nodes must have a current copy of all replicated volumes.

To replace a member of a cluster of embedded NATS servers, use "spinifex cluster token --replace".`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withNodes(cmd.Context(), func(nodes *operator.NodeAdmin) error {
				if err := nodes.Forget(cmd.Context(), args[0], force); err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"node": args[0], "forgotten": true}, func(w io.Writer) {
					fmt.Fprintf(w, "the name %s is free\n", args[0])
				})
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "forget the node even if replicated volumes need it")
	return cmd
}

// withNodes runs a command on the nodes.
func (a *app) withNodes(ctx context.Context, do func(nodes *operator.NodeAdmin) error) error {
	return a.withCloud(ctx, func(_ *config.Config, conn *messaging.Conn) error {
		return do(operator.NewNodeAdmin(conn))
	})
}
