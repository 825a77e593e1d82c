package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/keyadmin"
)

func newKeysCA(a *app) *cobra.Command {
	group := &cobra.Command{
		Use:   "ca",
		Short: "Replace a certificate authority while the cloud keeps running",
		Args:  cobra.NoArgs,
		Long: `Replace a certificate authority while the cloud keeps running, in three steps: add, switch, retire.
A step that was interrupted can be run again.

"api" is the CA of the gateways and databases, which clients and guests trust. "cluster" is the CA of
the nodes and of hosts that run single roles.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	group.AddCommand(
		newCAStep(a, keyadmin.CAAdd, "Create a new CA and trust it in addition to the old one"),
		newCAStep(a, keyadmin.CASwitch, "Reissue the servers' certificates from the new CA"),
		newCAStep(a, keyadmin.CARetire, "Stop trusting the old CA"))
	return group
}

func newCAStep(a *app, step keyadmin.CAStep, short string) *cobra.Command {
	return &cobra.Command{
		Use:   string(step) + " api | cluster",
		Short: short,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			kind := args[0]
			rotate := (*keyadmin.KeyAdmin).RotateAPICA
			switch kind {
			case "api":
			case "cluster":
				rotate = (*keyadmin.KeyAdmin).RotateClusterCA
			default:
				return fmt.Errorf("unknown CA %q: expected api or cluster", kind)
			}
			return a.withKeyAdmin(cmd, func(_ *config.Config, admin *keyadmin.KeyAdmin) error {
				status, err := rotate(admin, cmd.Context(), step)
				if err != nil {
					return err
				}
				return a.print(status, func(w io.Writer) {
					printCAStatus(w, kind, status)
					fmt.Fprint(w, caAdvice(kind, step))
				})
			})
		},
	}
}

func printCAStatus(w io.Writer, kind string, status keyadmin.CAStatus) {
	fmt.Fprintf(w, "%s CA: %s signs new certificates", kind, status.Issuer)
	if next := status.NextStep(); next != "" {
		fmt.Fprintf(w, ", %s are trusted; next: spinifex keys ca %s %s",
			strings.Join(status.Trusted, " and "), next, kind)
	}
	fmt.Fprintln(w)
}

// caAdvice returns what the operator must do after a step.
func caAdvice(kind string, step keyadmin.CAStep) string {
	const saveKeyFile = "Save a new copy of the key file: it determines the CA of a restored cloud.\n"
	switch {
	case kind == "cluster" && step == keyadmin.CAAdd:
		return "Before you switch, give each host that runs a single role a new certificate, in a new directory.\n"
	case kind == "cluster":
		return ""
	case step == keyadmin.CAAdd:
		return "Before you switch, give all clients the output of spinifex ca, run spinifex host setup again, " +
			"and update the guests that call the API.\n"
	case step == keyadmin.CASwitch:
		return saveKeyFile
	}
	return "Clients and guests that were given an earlier CA trust it until they get the output of spinifex ca.\n" +
		saveKeyFile
}
