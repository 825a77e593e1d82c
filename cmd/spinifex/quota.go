package main

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newQuota(a *app) *cobra.Command {
	quota := &cobra.Command{
		Use:   "quota",
		Short: "Show accounts' usage and limits, and change the limits",
		Args:  cobra.NoArgs,
		Long: `Show accounts' usage and limits, and change the limits.

Limits apply only if quota.mode is enforce. Usage is always counted.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	quota.AddCommand(newQuotaLs(a), newQuotaSet(a), newQuotaUnset(a), newQuotaRequests(a),
		newQuotaAnswer(a, "approve", "Approve an account's request for a quota increase", true),
		newQuotaAnswer(a, "deny", "Deny an account's request for a quota increase", false))
	return quota
}

// withQuotas runs a command on the quotas. If account is set, it must exist.
func (a *app) withQuotas(cmd *cobra.Command, account string, do func(q *operator.Quotas) error) error {
	return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
		q, err := operator.OpenQuotas(cfg, conn)
		if err != nil {
			return err
		}
		if account != "" {
			accounts, err := operator.OpenAccounts(cfg, conn)
			if err != nil {
				return failed(err)
			}
			found, err := accounts.Account(cmd.Context(), account)
			if err != nil {
				return failed(err)
			}
			if operator.IsDeleted(found) { // not an error, because scripts loop over all accounts
				a.say("warning: account " + account + " has been deleted, so its quotas have no effect")
			}
		}
		return failed(do(q))
	})
}

// unenforced is printed if quota.mode does not enforce limits.
const unenforced = `limits are not enforced: set quota.mode = "enforce" in spinifex.toml ` +
	`on every node and restart it`

func newQuotaLs(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "ls ACCOUNT",
		Short:   "List an account's quotas",
		Args:    withAccount(1),
		Aliases: []string{"list"},
		Long: `List an account's quotas: its usage, the amount reserved by calls in progress, the limit (-1 for
unlimited), and the limit's source, which is AWS's default, this node's configuration, or an
override for the account.`,
		Example: "  spinifex quota ls 000000000001",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withQuotas(cmd, args[0], func(q *operator.Quotas) error {
				a.refreshUsage(cmd.Context(), a.conn)
				lines, err := operator.ListQuotas(cmd.Context(), a.conn, q, args[0])
				if err != nil {
					return err
				}
				return a.print(lines, func(w io.Writer) {
					rows := [][]string{{"QUOTA", "USED", "RESERVED", "LIMIT", "SOURCE", "REASON"}}
					for _, l := range lines {
						used := strconv.FormatInt(l.Used, 10)
						if l.UsedUnknown {
							used = "unknown"
						}
						rows = append(rows, []string{
							l.Dimension, used, strconv.FormatInt(l.Reserved, 10),
							strconv.FormatInt(l.Limit, 10), l.From, dash(l.Why),
						})
					}
					table(w, rows)
					if !lines[0].Enforced {
						fmt.Fprintln(w, unenforced)
					}
				})
			})
		},
	}
}

func newQuotaSet(a *app) *cobra.Command {
	var reason string
	var none bool
	cmd := &cobra.Command{
		Use:   "set ACCOUNT QUOTA LIMIT",
		Short: "Override a limit for an account; -1 is unlimited and 0 allows nothing",
		Args: func(cmd *cobra.Command, args []string) error {
			if none { // the -1 was taken for a flag
				return withAccount(2)(cmd, args)
			}
			return withAccount(3)(cmd, args)
		},
		Example: "  spinifex quota set 000000000001 ec2.vpcs 20\n" +
			"  spinifex quota set 000000000001 s3.object-bytes 500GiB",
		RunE: func(cmd *cobra.Command, args []string) error {
			limit := int64(-1)
			if !none {
				var err error
				if limit, err = config.ParseQuotaLimit(args[1], args[2]); err != nil {
					return fmt.Errorf("limit %q: %w", args[2], err)
				}
			}
			return a.withQuotas(cmd, args[0], func(q *operator.Quotas) error {
				err := q.SetLimit(cmd.Context(), args[0], args[1], limit, reason)
				enforced := false
				if err == nil {
					enforced, err = q.Enforced(cmd.Context())
				}
				if err != nil {
					return err
				}
				result := map[string]any{"account": args[0], "dimension": args[1], "limit": limit, "enforced": enforced}
				return a.print(result, func(w io.Writer) {
					fmt.Fprintf(w, "%s of account %s: the limit is %d\n", args[1], args[0], limit)
					if !enforced {
						fmt.Fprintln(w, unenforced)
					}
				})
			})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "the reason to record")
	cmd.Flags().BoolVarP(&none, "no-limit", "1", false, "no limit; the same as LIMIT -1")
	return cmd
}

func newQuotaUnset(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "unset ACCOUNT QUOTA",
		Short: "Remove an account's override, so that the configured limit applies",
		Args:  withAccount(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withQuotas(cmd, args[0], func(q *operator.Quotas) error {
				if err := q.UnsetLimit(cmd.Context(), args[0], args[1]); err != nil {
					return err
				}
				return a.print(map[string]any{"account": args[0], "dimension": args[1]}, func(w io.Writer) {
					fmt.Fprintf(w, "%s of account %s: override removed\n", args[1], args[0])
				})
			})
		},
	}
}

func newQuotaRequests(a *app) *cobra.Command {
	var every bool
	cmd := &cobra.Command{
		Use:   "requests",
		Short: "List pending requests for quota increases",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withQuotas(cmd, "", func(q *operator.Quotas) error {
				list, err := q.Requests(cmd.Context(), every)
				if err != nil {
					return err
				}
				return a.print(list, func(w io.Writer) {
					rows := [][]string{{"ACCOUNT", "REQUEST", "QUOTA", "REQUESTED", "STATUS", "BY", "CREATED"}}
					for _, r := range list {
						rows = append(rows, []string{
							r.Account, r.ID, r.Dimension, strconv.FormatInt(r.Desired, 10), r.Status, r.By,
							r.Created.Format(time.RFC3339),
						})
					}
					listing(w, rows, "no requests")
				})
			})
		},
	}
	cmd.Flags().BoolVar(&every, "all", false, "include approved and denied requests")
	return cmd
}

func newQuotaAnswer(a *app, name, short string, approve bool) *cobra.Command {
	return &cobra.Command{
		Use:   name + " ACCOUNT REQUEST",
		Short: short,
		Args:  withAccount(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withQuotas(cmd, "", func(q *operator.Quotas) error {
				r, err := q.Answer(cmd.Context(), args[0], args[1], approve)
				if err != nil {
					return err
				}
				return a.print(r, func(w io.Writer) {
					fmt.Fprintf(w, "%d %s for account %s: %s\n", r.Desired, r.Dimension, r.Account, r.Status)
				})
			})
		},
	}
}
