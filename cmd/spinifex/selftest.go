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
	"github.com/mulgadc/spinifex/runtime/selftest"
)

func newSelftest(a *app) *cobra.Command {
	var opts selftest.Options
	cmd := &cobra.Command{
		Use:   "selftest",
		Short: "Check that storage, functions, tasks, instances and networks work on every node",
		Args:  cobra.NoArgs,
		Long: `Use the cloud in a temporary account, on every node, and print a line for each check, with the cause
and the remedy of a failure. What a node is not set up for is skipped. The command needs no images
and no internet access, except to a provider of single sign-on, and deletes the account afterwards.

Run it on a node, as the user who runs spinifex. The exit status is 1 if a check failed.`,
		Example: "  spinifex selftest\n  spinifex selftest --only function,task --output json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := opts.Validate(); err != nil {
				return err
			}
			opts.Progress = a.say
			opts.TempDir = a.workDir()
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				report, err := selftest.Run(cmd.Context(), cfg, conn, opts)
				if err != nil {
					return failed(err)
				}
				if !report.Passed {
					err = failed(errors.New("the self-test failed"))
				}
				a.about(report.Account)
				a.endEvent(err)
				return errors.Join(err, a.print(report, func(w io.Writer) { printSelftest(w, report) }))
			})
		},
	}
	cmd.Flags().StringSliceVar(&opts.Only, "only", nil, "run only these checks: "+strings.Join(selftest.Names(), ", "))
	cmd.Flags().DurationVar(&opts.Timeout, "timeout", 90*time.Second,
		"time limit for the checks; the set-up and the clean-up may each take as long")
	return cmd
}

func printSelftest(w io.Writer, report *selftest.Report) {
	rows := [][]string{{"NODE", "CHECK", "STATUS", "TIME", "DETAIL"}}
	counts := map[selftest.Status]int{}
	for _, result := range report.Checks {
		counts[result.Status]++
		status := string(result.Status)
		if result.Status == selftest.Failed {
			status = strings.ToUpper(status)
		}
		rows = append(rows, []string{result.Node, result.Check, status, millis(result.DurationMS), dash(result.Cause)})
		if result.Remedy != "" {
			rows = append(rows, []string{"", "", "", "", "remedy: " + result.Remedy})
		}
	}
	table(w, rows)
	fmt.Fprintf(w, "%d passed, %d failed, %d skipped\n",
		counts[selftest.Passed], counts[selftest.Failed], counts[selftest.Skipped])
}
