package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/objects"
)

func newObjectsScrub(a *app) *cobra.Command {
	var noWait bool
	cmd := &cobra.Command{
		Use:   "scrub",
		Args:  cobra.NoArgs,
		Short: "Verify every copy of every blob and repair bad ones; exits 1 if some cannot be repaired",
		Long: `Verify every copy of every blob, repair the bad ones, and encrypt the blobs of earlier releases.

A daemon does the work, at the rate of objects.scrub_mib_per_second, and continues if this command is interrupted.
A scrub that is already running starts over.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				progress := a.scrubProgress()
				if noWait {
					progress = nil
				}
				scrub, err := blobadmin.ScrubBlobs(cmd.Context(), cfg, conn, progress)
				if err != nil {
					return failed(err)
				}
				summary := "scrub finished: " + scrubCounts(scrub)
				if noWait {
					summary = "scrub requested; spinifex objects status shows its progress"
				}
				err = a.print(scrub, func(w io.Writer) { fmt.Fprintln(w, summary) })
				if err == nil && (scrub.Corrupt+scrub.Skipped > 0 || scrub.Partial) {
					err = failed(errors.New("not every copy is known to be intact: see spinifex objects status"))
				}
				if err != nil || noWait {
					return err
				}
				return a.checkNoBlobIsMissing(cmd.Context(), cfg, conn, scrub)
			})
		},
	}
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "return once the scrub is requested")
	return cmd
}

// checkNoBlobIsMissing covers what a scrub cannot see, because it reads only the copies that exist.
func (a *app) checkNoBlobIsMissing(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, scrub *objects.Scrub,
) error {
	status, fresh, err := blobadmin.BlobStatus(ctx, cfg, conn)
	if err != nil {
		return failed(err)
	}
	missing, complete := missingSince(status.Inventory, fresh, scrub.Started)
	if missing > 0 {
		return failed(fmt.Errorf("%d referenced blobs have no copy: see spinifex objects status", missing))
	}
	if !complete {
		a.say("the check for missing blobs is incomplete: see spinifex objects status")
	}
	return nil
}

// missingSince counts the blobs without a copy. An older inventory says nothing: they may have been restored since.
// The time of a fresh one is ignored, because it may be from another node's clock.
func missingSince(inventory *objects.Inventory, fresh bool, start time.Time) (missing int64, complete bool) {
	if !fresh && inventory.Taken.Before(start) {
		return 0, false
	}
	return inventory.Missing, len(inventory.ComparisonErrors()) == 0
}

// scrubProgress prints the counts when they have changed.
func (a *app) scrubProgress() func(*objects.Scrub) {
	var printed int64
	return func(scrub *objects.Scrub) {
		if scrub.Blobs != printed {
			printed = scrub.Blobs
			a.say("scrubbing: " + scrubCounts(scrub))
		}
	}
}

func scrubCounts(s *objects.Scrub) string {
	text := fmt.Sprintf("%d blobs, %s; %d copies repaired, %d blobs converted, %d corrupt, %d skipped",
		s.Blobs, binarySize(s.Bytes), s.Repaired, s.Converted, s.Corrupt, s.Skipped)
	if s.Partial {
		text += "; a node was down"
	}
	return text
}

// integrityReport prints the scrub and the inventory below the tables of objects status.
func integrityReport(w io.Writer, status *objects.Status) {
	fmt.Fprintln(w)
	switch scrub := status.Scrub; {
	case scrub.Started.IsZero():
		fmt.Fprintln(w, "scrub: none yet")
	case scrub.Finished.IsZero():
		fmt.Fprintf(w, "scrub: running since %s: %s\n", scrub.Started.Format(time.RFC3339), scrubCounts(scrub))
	default:
		fmt.Fprintf(w, "scrub: finished %s: %s\n", scrub.Finished.Format(time.RFC3339), scrubCounts(scrub))
	}
	inventory := status.Inventory
	if inventory.Taken.IsZero() {
		fmt.Fprintln(w, "records: not compared with blobs yet")
		return
	}
	fmt.Fprintf(w, "records: compared %s: %d blobs missing, %d corrupt, %d without checksums, %d not encrypted\n",
		inventory.Taken.Format(time.RFC3339), inventory.Missing, inventory.Corrupt, inventory.Unverified,
		inventory.Unencrypted)
	rows := [][]string{{"BLOB", "NEEDED BY", "PROBLEM"}}
	add := func(key, resource, problem string) {
		neededBy := "-"
		if resource != "" {
			neededBy = strconv.Quote(resource) // users choose the keys of objects
		}
		rows = append(rows, []string{key, neededBy, problem})
	}
	for _, blob := range inventory.MissingBlobs {
		add(blob.Key, blob.Resource, "missing")
	}
	for _, blob := range inventory.CorruptBlobs {
		add(blob.Key, blob.Resource, cmp.Or(blob.Reason, "a copy is corrupt; its repair is pending"))
	}
	if len(rows) > 1 {
		fmt.Fprintln(w)
		table(w, rows)
	}
}
