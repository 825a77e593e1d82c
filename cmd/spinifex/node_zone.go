package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/runtime/operator"
)

func newNodeZone(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "zone NODE ZONE",
		Short:   "Assign a node to an availability zone",
		Args:    cobra.ExactArgs(2),
		Example: "  spinifex node zone n4 us-east-1b",
		Long: `Assign a node to an availability zone, given by its name or its letter. Nodes that can fail
together, such as those in one rack, belong in one zone.

Without this command, each node joins the zone with the fewest nodes. "spinifex machines nodes"
shows the zones. The command restarts no machine.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withFleet(cmd, func(fleet *operator.Fleet) error {
				zone, err := fleet.SetZone(cmd.Context(), args[0], args[1])
				if err != nil {
					return err
				}
				return a.print(map[string]string{"node": args[0], "zone": zone}, func(w io.Writer) {
					fmt.Fprintf(w, "%s is in %s\n", args[0], zone)
				})
			})
		},
	}
}
