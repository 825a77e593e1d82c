package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

func newLocksTransfer(a *app) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "transfer KEY --to NODE",
		Short: "Move a lease to another node without a gap",
		Args:  cobra.ExactArgs(1),
		Long: `Move a lease to another node without a gap.

The holder is asked to stop its work. It then passes the lease to the same role on the other node,
which confirms immediately. That node must be a contender for the lease.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withLocks(cmd.Context(), func(l *lockadmin.LockAdmin) error {
				lock, err := l.Transfer(cmd.Context(), args[0], to)
				if err != nil {
					return failed(err)
				}
				return a.print(lock, func(w io.Writer) {
					fmt.Fprintf(w, "%s is held by %s at generation %d\n", lock.Key, lock.Holder, lock.Generation)
				})
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "the node that receives the lease")
	_ = cmd.MarkFlagRequired("to") // fails only for a flag that does not exist
	return cmd
}

func newLocksDoctor(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems with the locks and suggest fixes; exits 1 on a fault",
		Args:  cobra.NoArgs,
		Long: `Check the lock bucket, what the processes remember of it, and the lock holders. Each problem is
printed on one line with the command that fixes it. Nothing is changed.

Lines that begin with "note" describe weaker guarantees rather than faults, and do not affect the
exit status.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				size, err := cluster.DeclaredSize(cfg)
				if err != nil {
					return err
				}
				found, err := lockadmin.NewLockAdmin(conn).Doctor(cmd.Context(), size)
				if err != nil {
					return failed(err)
				}
				return a.printFindings(found, "no faults found in the locks")
			})
		},
	}
}

// printFindings prints a doctor's findings, or the line healthy if none is a fault. It fails if any is.
func (a *app) printFindings(found []finding.Finding, healthy string) error {
	if found == nil {
		found = []finding.Finding{}
	}
	faults := 0
	for _, f := range found {
		if f.Fault {
			faults++
		}
	}
	if err := a.print(found, func(w io.Writer) { writeFindings(w, found, faults, healthy) }); err != nil {
		return err
	}
	if faults > 0 {
		return failed(fmt.Errorf("faults: %d", faults))
	}
	return nil
}

func writeFindings(w io.Writer, found []finding.Finding, faults int, healthy string) {
	for _, f := range found {
		kind := "note"
		if f.Fault {
			kind = "fault"
		}
		fmt.Fprintf(w, "%s: %s -> %s\n", kind, f.What, f.Remedy)
	}
	if faults == 0 {
		fmt.Fprintln(w, healthy)
	}
}

func newLocksRebuild(a *app) *cobra.Command {
	var yes, force bool
	cmd := &cobra.Command{
		Use:   "rebuild --yes",
		Short: "Re-create the lock bucket after it was lost or rolled back",
		Args:  cobra.NoArgs,
		Long: `Re-create the lock bucket with generations higher than any that a running process remembers or that
any bucket is fenced with. First start every daemon that can run, because generations that only a
stopped daemon remembers are not taken into account.

The command deletes the old bucket, waits for the longest time to live so that the leases of
disconnected holders expire, and creates the new bucket. Leases are then acquired again
automatically, without a restart. Claims are lost, and the command lists them. A healthy bucket is
rebuilt only with --force.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !yes {
				return errors.New("--yes is missing: this deletes every lock in the cloud")
			}
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				size, err := cluster.DeclaredSize(cfg)
				if err != nil {
					return err
				}
				done, err := lockadmin.NewLockAdmin(conn).Rebuild(cmd.Context(), lockadmin.RebuildOptions{
					Size: size, TTL: cfg.Locks.TTL, Force: force,
					Wait: func(d time.Duration) {
						fmt.Fprintf(a.stderr, "spinifex: old bucket deleted; creating the new one in %s\n", d)
					},
				})
				if errors.Is(err, lockadmin.ErrHealthy) {
					return failed(fmt.Errorf("%w: see spinifex locks doctor; --force rebuilds it anyway", err))
				}
				if err != nil {
					return failed(err)
				}
				return a.print(done, func(w io.Writer) {
					fmt.Fprintf(w, "rebuilt, the first generation is %d\n", done.FirstSequence)
					fmt.Fprintf(w, "leases to be acquired again: %s\n", dash(strings.Join(done.Leases, " ")))
					fmt.Fprintf(w, "claims lost: %s\n", dash(strings.Join(done.Claims, " ")))
				})
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm the rebuild")
	cmd.Flags().BoolVar(&force, "force", false, "rebuild even if the bucket is healthy")
	return cmd
}
