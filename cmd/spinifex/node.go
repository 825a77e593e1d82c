package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newNode(a *app) *cobra.Command {
	node := &cobra.Command{
		Use:   "node",
		Short: "Take a node out of service, return it to service, or free its name",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	node.AddCommand(newNodeDrain(a), newNodeUncordon(a), newNodeForget(a))
	return node
}

func newNodeDrain(a *app) *cobra.Command {
	var force bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move a node's leases to other nodes and keep it from acquiring new ones",
		Args:  cobra.ExactArgs(1),
		Long: `Move a node's leases to other nodes and keep it from acquiring new ones, even after a restart, until
"spinifex node uncordon".

The command returns when other nodes hold all the leases. The node's gateway, DNS server and NATS
server keep serving until you stop the node, which lets calls in progress finish. A node that is
down starts drained when it returns.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout <= 0 {
				return fmt.Errorf("--timeout = %s: expected a positive duration", timeout)
			}
			return a.withNodes(cmd.Context(), func(nodes *operator.NodeAdmin) error {
				timeoutErr := fmt.Errorf("timed out after %v", timeout)
				ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout, timeoutErr)
				defer cancel()
				moved, err := nodes.Drain(ctx, args[0], force, func(m operator.Moved) {
					fmt.Fprintf(a.stderr, "spinifex: %s moved from %s to %s\n", m.Key, m.From, dash(m.To))
				})
				if err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"node": args[0], "drained": true, "moved": moved}, func(w io.Writer) {
					fmt.Fprintf(w, "%s is drained, %d leases moved\n", args[0], len(moved))
				})
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "drain even if no other node can take over a lease")
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait for the leases to be handed over")
	return cmd
}

func newNodeUncordon(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "uncordon NODE",
		Short: "Let a drained node acquire leases again",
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
	return &cobra.Command{
		Use:   "forget NODE",
		Short: "Free the name of a node that is permanently gone",
		Args:  cobra.ExactArgs(1),
		Long: `Free the name of a node that is permanently gone, so that another machine can use it. This applies
to nodes that used external NATS servers (nats.url). The node must be stopped and must never start
again.

To replace a member of a cluster of embedded NATS servers, use "spinifex cluster token --replace".`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withNodes(cmd.Context(), func(nodes *operator.NodeAdmin) error {
				if err := nodes.Forget(cmd.Context(), args[0]); err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"node": args[0], "forgotten": true}, func(w io.Writer) {
					fmt.Fprintf(w, "the name %s is free\n", args[0])
				})
			})
		},
	}
}

// withNodes runs a command on the nodes.
func (a *app) withNodes(ctx context.Context, do func(nodes *operator.NodeAdmin) error) error {
	return a.withCloud(ctx, func(_ *config.Config, conn *messaging.Conn) error {
		return do(operator.NewNodeAdmin(conn))
	})
}
