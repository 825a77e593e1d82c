package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/formatupgrade"
	"github.com/mulgadc/spinifex/runtime/upgradecheck"
)

// resourcesPerStep is how many resources a step names without --all.
const resourcesPerStep = 10

func newUpgradeCheck(a *app) *cobra.Command {
	var every bool
	var from string
	releases := strings.Join(upgradecheck.Releases(), ", ")
	cmd := &cobra.Command{
		Use:   "check",
		Short: "List the steps of an upgrade that apply to this cloud",
		Long: `Inspect the running cloud, and list the steps of UPGRADING.md that apply to it, with the affected
resources. Run it with the new binary before you upgrade. It changes nothing. Each step says whether
to take it before or after the upgrade.

It reads the resources and policies of all accounts, but only this node's host and settings. Steps
that depend on your scripts, clients or guests are listed separately, for the services in use.

The exit status is 1 if a part of the store could not be read, and 0 otherwise, also with steps.`,
		Example: "  ./spinifex upgrade check\n  spinifex upgrade check --from 0.3 --all",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from != "" && !slices.Contains(upgradecheck.Releases(), from) {
				return fmt.Errorf("--from = %q: expected one of %s", from, releases)
			}
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				opts := upgradecheck.Options{Config: cfg, Log: a.logger(cfg), Environ: a.environ, From: from}
				if !every && a.output != "json" {
					opts.MaxResources = resourcesPerStep
				}
				report, err := upgradecheck.Check(cmd.Context(), conn, opts)
				if err != nil {
					return failed(err)
				}
				err = a.print(report, func(w io.Writer) { writeUpgradeCheck(w, report, every) })
				if err == nil && len(report.Errors) > 0 {
					return failed(errors.New("the check is incomplete, so steps may be missing: see spinifex doctor"))
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&every, "all", false, "print every resource and the full text of every step, as JSON does")
	cmd.Flags().StringVar(&from, "from", "", "the `release` before the upgrade, if not the cloud's: "+releases)
	return cmd
}

func writeUpgradeCheck(w io.Writer, report upgradecheck.Report, every bool) {
	if report.From == "" {
		fmt.Fprintln(w, "The upgrade to this release is final. --from lists the steps from an earlier release.")
		return
	}
	fmt.Fprintf(w, "Steps that apply to this cloud, coming from release %s: %d\n", report.From, len(report.Steps))
	for _, step := range report.Steps {
		writeUpgradeStep(w, step)
	}
	if len(report.ByHand) > 0 {
		fmt.Fprintln(w, "\nThe cloud cannot tell whether you have these (--all says what to do):")
	}
	for _, step := range report.ByHand {
		if every {
			writeUpgradeStep(w, step)
		} else {
			fmt.Fprintf(w, "  %s (%s): %s\n", step.Name, step.Phase, step.Condition)
		}
	}
	if missed := slices.Concat(report.Errors, report.NotInspected); len(missed) > 0 {
		fmt.Fprintf(w, "\nNot inspected:\n  %s\n", strings.Join(missed, "\n  "))
	}
	if report.State == formatupgrade.Automatic {
		fmt.Fprintln(w, "\nTo keep a way back, run spinifex upgrade hold with this binary before you install it.")
	}
}

func writeUpgradeStep(w io.Writer, step upgradecheck.Step) {
	fmt.Fprintf(w, "\n%s (%s): %s\n  %s\n", step.Name, step.Phase, step.Condition, step.Action)
	for _, resource := range step.Resources {
		fmt.Fprintln(w, "  -", resource)
	}
	if more := step.Count - len(step.Resources); more > 0 {
		fmt.Fprintf(w, "  and %d more (--all)\n", more)
	}
}
