package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/ignored"
)

func newIgnored(a *app) *cobra.Command {
	var query ignored.IgnoredQuery
	cmd := &cobra.Command{
		Use:   "ignored",
		Short: "List the settings that resources store but that have no effect",
		Long: `List the settings that the cloud accepted, stores and returns, but does not implement, such as
performance hints and monitoring levels. Settings that protect data or security are never ignored:
they work, or the request is rejected.

The list also has each condition key that a stored policy tests and that no call has in this cloud,
because its feature is absent or its name is misspelt.`,
		Example: "  spinifex ignored --service rds",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if query.Limit < 1 || query.Limit > ignored.MaxIgnored {
				return fmt.Errorf("--limit = %d: expected a number from 1 to %d", query.Limit, ignored.MaxIgnored)
			}
			if err := (auditFilter{account: query.Account, limit: query.Limit}).check(); err != nil {
				return err
			}
			return a.withCloud(cmd.Context(), func(_ *config.Config, conn *messaging.Conn) error {
				report, err := ignored.ListIgnored(cmd.Context(), conn, query)
				if err != nil {
					return failed(err)
				}
				if err := a.print(report, func(w io.Writer) { writeIgnored(w, report) }); err != nil {
					return err
				}
				if report.Error != "" {
					return failed(fmt.Errorf("the list is incomplete: %s", report.Error))
				}
				return nil
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&query.Account, "account", "", "only settings of this account (12 digits)")
	flags.StringVar(&query.Service, "service", "", "only settings of this service, such as rds")
	flags.IntVar(&query.Limit, "limit", 1000, fmt.Sprint("show at most this many settings, 1 to ", ignored.MaxIgnored))
	return cmd
}

func writeIgnored(w io.Writer, report ignored.IgnoredReport) {
	rows := [][]string{{"ACCOUNT", "SERVICE", "RESOURCE", "SETTING", "VALUE"}}
	for _, s := range report.Settings {
		rows = append(rows, []string{s.Account, s.Service, s.Resource, s.Name, dash(s.Value)})
	}
	listing(w, rows, "no ignored settings")
	if more := report.Total - len(report.Settings); more > 0 {
		fmt.Fprintf(w, "and %d more; use --account, --service or --limit\n", more)
	}
}
