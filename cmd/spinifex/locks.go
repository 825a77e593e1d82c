package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
)

// rewatchDelay is the pause before a broken watch is restarted.
const rewatchDelay = time.Second

func newLocks(a *app) *cobra.Command {
	locks := &cobra.Command{
		Use:   "locks",
		Short: "Inspect and repair the cloud's leases and claims",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	locks.AddCommand(newLocksLs(a), newLocksWatch(a), newLocksShow(a), newLocksBreak(a), newLocksTransfer(a),
		newLocksDoctor(a), newLocksRebuild(a))
	return locks
}

func newLocksLs(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List every lock with its holder",
		Args:    cobra.NoArgs,
		Long: `List every lock with its holder, generation, age and remaining time.

AGE is how long the holder has held the lock, and REMAINING is how long the lock stays valid without
another renewal. The holder itself reports both. "unconfirmed" means that no process confirmed
within half a second that it holds the lock at this generation.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withLocks(cmd.Context(), func(l *lockadmin.LockAdmin) error {
				list, err := l.List(cmd.Context())
				if err != nil {
					return failed(err)
				}
				return a.print(list, func(w io.Writer) {
					rows := [][]string{{"KEY", "HOLDER", "GENERATION", "AGE", "REMAINING", "CONTENDERS"}}
					for _, lock := range list {
						rows = append(rows, []string{
							lock.Key, holder(lock), strconv.FormatUint(lock.Generation, 10),
							age(lock), left(lock), dash(strings.Join(lock.Contenders, " ")),
						})
					}
					listing(w, rows, "no locks are held")
				})
			})
		},
	}
}

func newLocksShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "show KEY",
		Short: "Show one lock",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withLocks(cmd.Context(), func(l *lockadmin.LockAdmin) error {
				lock, err := l.Show(cmd.Context(), args[0])
				if err != nil {
					return failed(err)
				}
				return a.print(lock, func(w io.Writer) {
					table(w, [][]string{
						{"key", lock.Key},
						{"holder", holder(lock)},
						{"generation", strconv.FormatUint(lock.Generation, 10)},
						{"age", age(lock)},
						{"renewed", millis(lock.RenewedMS) + " ago"},
						{"time to live", millis(lock.TTLMS)},
						{"remaining", left(lock)},
						{"contenders", dash(strings.Join(lock.Contenders, " "))},
						{"reason", dash(lock.Reason)},
					})
				})
			})
		},
	}
}

func newLocksBreak(a *app) *cobra.Command {
	var generation uint64
	var reason string
	cmd := &cobra.Command{
		Use:   "break KEY --generation N --reason R",
		Short: "Forcibly release a lock",
		Args:  cobra.ExactArgs(1),
		Long: `Forcibly release a lock, if it still has the given generation.

The holder notices at its next renewal and stops its work. Until then, its fenced writes are
rejected only after a new holder has written. Breaking the lock of a running process is safe for
fenced work, but rarely useful.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(reason) == "" {
				return fmt.Errorf("--reason is empty: give a reason, which is recorded")
			}
			return a.withLocks(cmd.Context(), func(l *lockadmin.LockAdmin) error {
				if err := l.Break(cmd.Context(), args[0], generation, reason); err != nil {
					return failed(err)
				}
				result := map[string]any{"key": args[0], "generation": generation, "broken": true}
				return a.print(result, func(w io.Writer) {
					fmt.Fprintf(w, "%s at generation %d is free\n", args[0], generation)
				})
			})
		},
	}
	cmd.Flags().Uint64Var(&generation, "generation", 0, "the generation to release, as shown by locks ls")
	cmd.Flags().StringVar(&reason, "reason", "", "the reason to record")
	for _, flag := range []string{"generation", "reason"} {
		_ = cmd.MarkFlagRequired(flag) // fails only for a flag that does not exist
	}
	return cmd
}

// lockChange is a line of "locks watch". For a lock held before the watch began, Time is when it was acquired and AgeMS
// how long ago that was.
type lockChange struct {
	Time       time.Time `json:"time"`
	AgeMS      *int64    `json:"age_ms,omitempty"`
	Key        string    `json:"key"`
	Why        string    `json:"why"`
	Holder     string    `json:"holder"`
	Generation uint64    `json:"generation"`
}

func newLocksWatch(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "watch [KEY | PREFIX.]",
		Short:   "Print changes of lock holders until interrupted",
		Args:    cobra.MaximumNArgs(1),
		Long:    `Print each lock's current holder and age, and then a line for each change, until interrupted.`,
		Example: "  spinifex locks watch route53.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withLocks(cmd.Context(), func(l *lockadmin.LockAdmin) error {
				return failed(a.watchLocks(cmd.Context(), l, strings.Join(args, "")))
			})
		},
	}
}

// watchLocks prints changes until ctx is done. A broken watch is restarted and prints the current holders again, which
// may be the only sign of a change in between.
func (a *app) watchLocks(ctx context.Context, l *lockadmin.LockAdmin, keyOrPrefix string) error {
	for {
		changes, err := l.Watch(ctx, keyOrPrefix)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		before, err := l.List(ctx) // the watch reports holders but not ages
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		for c := range changes {
			if err := a.printChange(c, before); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(rewatchDelay):
			fmt.Fprintln(a.stderr, "spinifex: the watch was interrupted; restarting it")
		}
	}
}

func (a *app) printChange(c kvsync.Change, before []lockadmin.Lock) error {
	change := lockChange{
		Time:       time.Now().UTC(),
		Key:        c.Key,
		Why:        string(c.Why),
		Holder:     c.Token.Holder,
		Generation: c.Token.Generation,
	}
	was := slices.IndexFunc(before, func(l lockadmin.Lock) bool {
		return l.Key == c.Key && l.Generation == c.Token.Generation
	})
	ago := ""
	if was >= 0 && c.Why == kvsync.WhyAcquired && before[was].AgeMS != nil {
		change.AgeMS = before[was].AgeMS
		change.Time = change.Time.Add(-time.Duration(*change.AgeMS) * time.Millisecond)
		ago = "  " + millis(*change.AgeMS) + " ago"
	}
	if a.output == "json" {
		return json.NewEncoder(a.stdout).Encode(change) // one line per change
	}
	_, err := fmt.Fprintf(a.stdout, "%s  %-11s  %s  %s  %d%s\n",
		change.Time.Format("15:04:05.000"), change.Why, change.Key, dash(change.Holder), change.Generation, ago)
	return err
}

// withLocks connects a command to the sync bucket.
func (a *app) withLocks(ctx context.Context, do func(*lockadmin.LockAdmin) error) error {
	return a.withCloud(ctx, func(_ *config.Config, conn *messaging.Conn) error {
		return do(lockadmin.NewLockAdmin(conn))
	})
}

func holder(lock lockadmin.Lock) string {
	if lock.Undecodable {
		return "(unreadable)"
	}
	return lock.Holder
}

func age(lock lockadmin.Lock) string {
	if lock.AgeMS == nil {
		if lock.Answered {
			return "-" // a group's session, whose age its holder does not report
		}
		return "unconfirmed"
	}
	return millis(*lock.AgeMS)
}

func left(lock lockadmin.Lock) string {
	switch {
	case lock.TTLMS == 0 && !lock.Undecodable:
		return "no expiry"
	case !lock.Answered:
		return "unconfirmed"
	}
	return millis(lock.ValidForMS)
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
