package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/daemon"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newClusterNATSAccounts(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "nats-accounts [HOST/ROLE ...]",
		Short: "Print the accounts configuration for your own NATS servers",
		Long: `Print the accounts configuration for NATS servers that you run yourself (nats.url). There is one
account for the daemons, and one for each gateway (awsgw), vpcd, agent or DNS server (dns) that runs
in a separate process, such as edge/awsgw. Each of those accounts allows only what its role needs.
The passwords are variables that you define in the servers' configuration or environment.`,
		RunE: func(_ *cobra.Command, args []string) error {
			accounts, err := daemon.NATSAccounts(args)
			if err != nil {
				return err
			}
			return a.print(map[string]any{"accounts": accounts}, func(w io.Writer) { fmt.Fprint(w, accounts) })
		},
	}
}

func newClusterCertificate(a *app) *cobra.Command {
	var role, host string
	cmd := &cobra.Command{
		Use:   "certificate --role ROLE --host NAME DIRECTORY",
		Short: "Issue a certificate for one role on a host without a NATS server",
		Args:  cobra.ExactArgs(1),
		Long: `Issue a certificate for one role on a host without a NATS server, and write it to a directory that
you then move to that host.

On that host, set nats.certificate to the directory, nats.url to the addresses of the nodes' NATS
servers, such as tls://10.0.0.1:4222,tls://10.0.0.2:4222, and nats.servers to their number. On the
nodes, nats.listen must be reachable from the host. The certificate is valid for 90 days and allows
only what the role needs. The process that uses it renews it, so the directory must be writable.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				expires, err := operator.IssueCertificate(cmd.Context(), cfg, conn, node.Role(role), host, args[0])
				if err != nil {
					return failed(err)
				}
				result := map[string]any{"directory": args[0], "role": role, "host": host, "expires": expires}
				return a.print(result, func(w io.Writer) {
					fmt.Fprintf(w, "%s contains the certificate for %s on %s, valid until %s\n",
						args[0], role, host, expires.Format(time.DateOnly))
				})
			})
		},
	}
	cmd.Flags().StringVar(&role, "role", "", "daemon, vpcd, agent, awsgw or dns")
	cmd.Flags().StringVar(&host, "host", "", "name of the host (its node.name)")
	_ = cmd.MarkFlagRequired("role") // fails only for a flag that does not exist
	_ = cmd.MarkFlagRequired("host")
	return cmd
}

func newClusterRevoke(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke HOST",
		Short: "Revoke all certificates issued so far to a host without a NATS server",
		Args:  cobra.ExactArgs(1),
		Long: `Revoke all certificates issued so far to a host without a NATS server, and close its connections
within a minute. Certificates issued afterwards are valid.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withCloud(cmd.Context(), func(cfg *config.Config, conn *messaging.Conn) error {
				if err := operator.RevokeCertificates(cmd.Context(), cfg, conn, args[0]); err != nil {
					return failed(err)
				}
				return a.print(map[string]any{"host": args[0], "revoked": true}, func(w io.Writer) {
					fmt.Fprintf(w, "the certificates of %s will be rejected within a minute\n", args[0])
				})
			})
		},
	}
}
