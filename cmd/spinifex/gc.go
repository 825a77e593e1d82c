package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/runtime/sweep"
)

func newGC(a *app) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Remove leftover machines, volumes, images and blobs",
		Args:  cobra.NoArgs,
		Long: `Remove leftover machines, volumes, images and blobs on all nodes, and list them.

The cloud collects garbage automatically every gc.interval, but only this command removes machines
and volumes that have no record. After a restore, automatic collection is paused until this command
has run. This command then deletes everything newer than the backup, so use --dry-run first.

It prints nothing if there is no garbage. It exits 1 if something could not be inspected or removed,
and 3 if a node did not respond.`,
		Example: "  spinifex gc --dry-run\n  spinifex gc",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withFleet(cmd, func(fleet *operator.Fleet) error {
				swept, err := sweep.Sweep(cmd.Context(), a.conn, fleet, !dryRun)
				if err != nil {
					return err
				}
				if err := a.print(swept, func(w io.Writer) { writeSwept(w, swept) }); err != nil {
					return err
				}
				if swept.Err() == nil && len(swept.Skipped) > 0 {
					return &degraded{fmt.Errorf("skipped, no response from: %s", strings.Join(swept.Skipped, ", "))}
				}
				return swept.Err()
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the garbage without removing it")
	return cmd
}

func writeSwept(w io.Writer, swept *sweep.SweepResult) {
	if swept.Found == 0 {
		return
	}
	rows := [][]string{{"KIND", "ID", "NODE", "BYTES", "REASON"}}
	for _, g := range swept.Garbage {
		rows = append(rows, []string{g.Kind, g.ID, dash(g.Node), strconv.FormatInt(g.Bytes, 10), g.Reason})
	}
	table(w, rows)
	if more := swept.Found - len(swept.Garbage); more > 0 {
		fmt.Fprintf(w, "and %d more\n", more)
	}
	fmt.Fprintf(w, "%d found (%d bytes), %d removed\n", swept.Found, swept.Bytes, swept.Removed)
}
