package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/hostsetup"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// resolverReloadTime is how long a resolver may take to use its new configuration.
const resolverReloadTime = 10 * time.Second

func newHost(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "host",
		Short: "Configure this host to resolve and trust the cloud's names",
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newHostSetup(a), newHostCheck(a), newHostUndo(a))
	return cmd
}

func newHostSetup(a *app) *cobra.Command {
	var resolver string
	var opts hostsetup.Options
	cmd := &cobra.Command{
		Use:   "setup",
		Short: "Forward the cloud's domain to the cloud, and trust its CA for that domain",
		Long: `Configure systemd-resolved, NetworkManager or dnsmasq to forward the cloud's domain (dns.base_domain) to
this node, and add a CA that is valid only for that domain to the trust stores of the system and of Chromium.
Presigned links, repository URIs and the names of load balancers and databases then work on this host, and
spinifex env prints all that Terraform needs. Other names, including Amazon's, are not affected.

The setup survives reboots. "spinifex host undo" removes it.

Exit status 3: the host is set up, but the names do not work yet; the message says why.`,
		Example: "  sudo spinifex host setup\n  eval \"$(spinifex env)\"",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if opts.Resolver, err = hostsetup.ParseResolver(resolver); err != nil {
				return fmt.Errorf("--resolver = %q: %w", resolver, err)
			}
			return a.setUpHost(cmd.Context(), opts)
		},
	}
	cmd.Flags().StringVar(&resolver, "resolver", string(hostsetup.Auto),
		"auto, systemd-resolved, networkmanager, dnsmasq, or none if the network's DNS servers forward the domain")
	cmd.Flags().BoolVar(&opts.NoTrust, "no-trust", false, "do not add the CA to any trust store")
	return cmd
}

func (a *app) setUpHost(ctx context.Context, opts hostsetup.Options) error {
	cfg, err := a.load()
	if err != nil {
		return err
	}
	if !a.host.Root {
		return failed(fmt.Errorf("setting up the host needs root: run %s", a.hostSetupCommand(cfg)))
	}
	ca, err := operator.ConstrainedCertificate(cfg)
	if err != nil {
		return caFailure(cfg, err)
	}
	server, err := netip.ParseAddrPort(strings.Replace(config.DialAddr(cfg.DNS.Listen), "localhost", "127.0.0.1", 1))
	if err != nil {
		return fmt.Errorf("dns.listen = %q: %w", cfg.DNS.Listen, err)
	}
	cloud := hostsetup.Cloud{Domain: cfg.DNS.BaseDomain, Region: cfg.AWS.Region, Server: server, CA: string(ca)}
	record, err := hostsetup.Local().Setup(ctx, cloud, opts)
	if err != nil {
		return failed(err)
	}
	if err := a.print(record, func(w io.Writer) { printHostSetup(w, record) }); err != nil {
		return err
	}
	if err := cloud.Check(ctx, resolverReloadTime); err != nil {
		return &degraded{fmt.Errorf("the host is set up, but %w", err)}
	}
	a.say(fmt.Sprintf(`https://%s works; run eval "$(spinifex env)" again to use it`, cloud.APIHost()))
	return nil
}

func printHostSetup(w io.Writer, record *hostsetup.Record) {
	if record.Resolver != hostsetup.None {
		fmt.Fprintf(w, "%s forwards %s to %s.\n", record.Resolver, record.Domain, record.Server)
	}
	if record.TrustStore != "" {
		fmt.Fprintf(w, "The cloud's CA is trusted for names below %s only.\n", record.Domain)
	}
	for _, file := range record.Files {
		fmt.Fprintln(w, "  wrote", file)
	}
	for _, note := range record.Notes {
		fmt.Fprintln(w, note)
	}
}

// hostSetupCommand returns the command line that sets up the host for this node. Under sudo the user's own node is
// neither in the PATH nor the default.
func (a *app) hostSetupCommand(cfg *config.Config) string {
	if a.host.Root {
		return os.Args[0] + " host setup" + a.nodeFlags()
	}
	program, err := os.Executable()
	if err != nil {
		program = os.Args[0]
	}
	command := "sudo " + program + " host setup --data-dir " + strconv.Quote(cfg.Node.DataDir)
	file := cmp.Or(a.configFile, config.Lookup(a.environ, config.EnvPrefix+"CONFIG"))
	file = cmp.Or(file, config.DefaultFile(a.environ, a.host))
	if _, err := os.Stat(file); err == nil {
		command += " --config " + strconv.Quote(file)
	}
	return command
}

func newHostCheck(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "check",
		Short: "Check that the cloud's names work on this host",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			record, err := hostsetup.Local().Record()
			if err != nil {
				return failed(err)
			}
			if err := record.Check(cmd.Context(), 0); err != nil {
				return failed(err)
			}
			url := "https://" + record.APIHost()
			return a.print(map[string]string{"endpoint": url}, func(w io.Writer) { fmt.Fprintln(w, url, "works") })
		},
	}
}

func newHostUndo(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "undo",
		Short: "Remove what host setup has installed",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !a.host.Root {
				return failed(errors.New("undoing the host's setup needs root: run sudo spinifex host undo"))
			}
			record, err := hostsetup.Local().Undo(cmd.Context())
			switch {
			case errors.Is(err, hostsetup.ErrNotSetUp):
				record = &hostsetup.Record{Files: []string{}}
				a.say("this host is not set up; nothing to undo")
			case err != nil && record != nil:
				return failed(fmt.Errorf("the files are removed, but: %w", err))
			case err != nil:
				return failed(err)
			}
			return a.print(map[string][]string{"removed": record.Files}, func(w io.Writer) {
				for _, file := range record.Files {
					fmt.Fprintln(w, "removed", file)
				}
			})
		},
	}
}
