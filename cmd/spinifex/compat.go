package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/runtime/origin"
)

func newCompat(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "compat", Short: "Show or end the behaviors kept from an earlier release"}
	cmd.AddCommand(newCompatShow(a), newCompatEnd(a))
	return cmd
}

func newCompatShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the cloud's previous release, and the behaviors and private endpoints that it keeps",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withCloud(cmd.Context(), func(_ *config.Config, conn *messaging.Conn) error {
				record, stored, err := origin.At(conn).Inspect(cmd.Context())
				if err != nil {
					return failed(err)
				}
				if !stored {
					return failed(origin.ErrNotRecorded)
				}
				return a.printCompat(record)
			})
		},
	}
}

func newCompatEnd(a *app) *cobra.Command {
	var all bool
	var account string
	cmd := &cobra.Command{
		Use:   "end [BEHAVIOR ...]",
		Short: "Stop keeping behaviors of the previous release",
		Long: `Stop keeping behaviors of the previous release. All nodes follow within seconds. It cannot be undone.

"spinifex compat show" lists the behaviors.`,
		Example: "  spinifex compat end first-zone doctor-status\n" +
			"  spinifex compat end private-endpoints --account 000000000002",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			behaviors, err := parseBehaviors(args, all)
			if err != nil {
				return err
			}
			change := func(r *compat.Record) { r.End(behaviors...) }
			if cmd.Flags().Changed("account") {
				if !slices.Equal(behaviors, []compat.Behavior{compat.PrivateEndpoints}) {
					return fmt.Errorf("--account applies only to %s", compat.PrivateEndpoints)
				}
				if !regexp.MustCompile(`^\d{12}$`).MatchString(account) {
					return fmt.Errorf("--account = %q: expected an account ID of 12 digits", account)
				}
				a.about("account=" + account)
				change = func(r *compat.Record) { r.EndAccount(account) }
			}
			return a.withCloud(cmd.Context(), func(_ *config.Config, conn *messaging.Conn) error {
				record, err := origin.At(conn).Update(cmd.Context(), change)
				if err != nil {
					return failed(err)
				}
				return a.printCompat(record)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "end every behavior")
	cmd.Flags().StringVar(&account, "account", "", "end private-endpoints only for the account with this `ID`")
	return cmd
}

func parseBehaviors(names []string, all bool) ([]compat.Behavior, error) {
	if all == (len(names) > 0) {
		return nil, errors.New("expected either the names of behaviors or --all")
	}
	var known, named []compat.Behavior
	for _, b := range compat.Behaviors() {
		known = append(known, b.Name)
	}
	if all {
		return known, nil
	}
	for _, name := range names {
		if !slices.Contains(known, compat.Behavior(name)) {
			return nil, fmt.Errorf("behavior %q: expected one of %q", name, known)
		}
		named = append(named, compat.Behavior(name))
	}
	return named, nil
}

func (a *app) printCompat(r *compat.Record) error {
	kept := slices.DeleteFunc(compat.Behaviors(), func(b compat.Description) bool { return !r.Keeps(b.Name) })
	version := origin.Version(r.Release)
	result := map[string]any{
		"release": version, "kept": kept, "endpoints": append([]compat.Endpoint{}, r.Endpoints...),
	}
	return a.print(result, func(w io.Writer) {
		fmt.Fprintf(w, "previous release: %s\n\n", dash(version))
		if len(kept) == 0 {
			fmt.Fprintln(w, "no behavior is kept")
			return
		}
		rows := [][]string{{"BEHAVIOR", "EFFECT"}}
		for _, b := range kept {
			rows = append(rows, []string{string(b.Name), b.Effect})
		}
		table(w, rows)
		if len(r.Endpoints) == 0 {
			return
		}
		rows = [][]string{{"ACCOUNT", "USE", "ENDPOINT"}}
		for _, e := range r.Endpoints {
			rows = append(rows, []string{e.Account, string(e.Use), e.Address})
		}
		fmt.Fprintln(w)
		table(w, rows)
	})
}

// keeps reports whether a command must behave as in the cloud's previous release. While the store is unavailable,
// commands have today's behavior, which reports more failures.
func keeps(ctx context.Context, conn *messaging.Conn, behavior compat.Behavior) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	record, _, err := origin.At(conn).Inspect(ctx)
	return err == nil && record.Keeps(behavior)
}
