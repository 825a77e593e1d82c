package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/runtime/status"
)

func newBucket(a *app) *cobra.Command {
	bucket := &cobra.Command{
		Use:   "bucket",
		Short: "Inspect the buckets that hold the cloud's state",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	bucket.AddCommand(newBucketAudit(a), newBucketSalvage(a))
	return bucket
}

func newBucketAudit(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "audit",
		Short: "Check the replicas and settings of every bucket and the audit log; exits 1 on a problem",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				cloud, err := status.InspectCluster(cmd.Context(), cfg, conn)
				if err == nil && cloud.Fault != "" {
					err = fmt.Errorf("cannot inspect the buckets: %s; run spinifex doctor for the cause", cloud.Fault)
				}
				if err != nil {
					return failed(err)
				}
				reports := cloud.Buckets
				if err := a.print(reports, func(w io.Writer) { auditTable(w, reports) }); err != nil {
					return err
				}
				return failed(auditFaults(reports))
			})
		},
	}
}

func auditTable(w io.Writer, reports []kvstore.BucketReport) {
	rows := [][]string{{"BUCKET", "REPLICAS", "ONLINE", "LEADER", "LAG", "KEYS", "BYTES", "PROBLEMS"}}
	for _, r := range reports {
		wanted := "?"
		if r.ReplicasWanted > 0 {
			wanted = strconv.Itoa(r.ReplicasWanted)
		}
		notes := slices.Clone(r.Drift)
		for _, state := range []kvstore.CopyState{kvstore.Copying, kvstore.Offline} {
			if servers := r.In(state); len(servers) > 0 {
				notes = append(notes, fmt.Sprintf("%s: %s", state, strings.Join(servers, ", ")))
			}
		}
		if len(r.Damaged) > 0 {
			notes = append(notes, "damaged: "+strings.Join(r.Damaged, ", "))
		}
		faults := strings.Join(notes, "; ")
		if r.Error != "" {
			faults = r.Error
		}
		rows = append(rows, []string{
			r.Bucket, fmt.Sprintf("%d of %s", r.ReplicasActual, wanted), strconv.Itoa(r.ReplicasOnline), dash(r.Leader),
			fmt.Sprint(r.Lag), fmt.Sprint(r.Keys), fmt.Sprint(r.Bytes), dash(faults),
		})
	}
	table(w, rows)
}

// auditFaults returns an error that names the buckets with problems.
func auditFaults(reports []kvstore.BucketReport) error {
	var bad []string
	for _, r := range reports {
		short := r.ReplicasActual < r.ReplicasWanted || r.ReplicasOnline < max(len(r.Copies), r.ReplicasWanted)
		if r.Error != "" || len(r.Drift) > 0 || len(r.Damaged) > 0 || short {
			bad = append(bad, r.Bucket)
		}
	}
	if len(bad) == 0 {
		return nil
	}
	return fmt.Errorf("buckets with problems: %s", strings.Join(bad, ", "))
}

func newBucketSalvage(a *app) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "salvage",
		Short: "Drop the damaged records from this stopped node's store",
		Args:  cobra.NoArgs,
		Long: `Drop the damaged records from this stopped node's store and keep all others. Use it when no node has
an intact copy and restoring a backup would lose more. Without --yes it only lists the records, and
exits 1 if there are any.

The key of a dropped record is then missing or has an earlier value, so a deleted resource can
reappear. The original files are kept. In a cluster, a salvaged copy is used only if no other node
has an intact one. On a single node, it also lets the logs of queues, metrics and tables continue past
records that have disappeared.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := a.load()
			if err != nil {
				return err
			}
			losses, err := operator.Salvage(cmd.Context(), cfg, yes)
			if err != nil {
				return failed(err)
			}
			if err := a.print(losses, func(w io.Writer) { writeLosses(w, losses) }); err != nil {
				return err
			}
			if len(losses) > 0 && !yes {
				return failed(errors.New("nothing was changed: --yes drops these records"))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "drop the records")
	return cmd
}

func writeLosses(w io.Writer, losses []operator.Loss) {
	if len(losses) == 0 {
		fmt.Fprintln(w, "no stream has damaged records")
	}
	for _, loss := range losses {
		for _, dropped := range loss.Dropped {
			fmt.Fprintf(w, "%s: %s\n", loss.Stream, dropped)
		}
		if loss.Effect != "" {
			fmt.Fprintf(w, "%s: %s\n", loss.Stream, loss.Effect)
		}
		if loss.Originals != "" {
			fmt.Fprintf(w, "%s: salvaged; the original files are in %s\n", loss.Stream, loss.Originals)
		}
	}
}
