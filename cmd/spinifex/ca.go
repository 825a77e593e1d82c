package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func newCA(a *app) *cobra.Command {
	var constrained, acm bool
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Print the CA certificate of the gateways, or of Certificate Manager",
		Args:  cobra.NoArgs,
		Long: `Print the PEM certificate of the CA that signs the gateways' certificates. To trust it on another
machine, save it to a file and set AWS_CA_BUNDLE, or ca_bundle in the AWS configuration. It is the
same on every node and is not secret.

Certificates that accounts request for their load balancers come from a second CA, which --acm
prints. Any account can get a certificate for any name from that CA, so give it to individual
clients and do not add it to a system trust store.`,
		Example: "  spinifex ca --acm > acm.pem\n  curl --cacert acm.pem https://www.example.com",
		RunE: func(*cobra.Command, []string) error {
			cfg, err := a.load()
			if err != nil {
				return err
			}
			read := operator.APICertificate
			switch {
			case constrained:
				read = operator.ConstrainedCertificate
			case acm:
				read = operator.ACMCertificate
			}
			certificate, err := read(cfg)
			if err != nil {
				return caFailure(cfg, err)
			}
			return a.print(map[string]string{"certificate": string(certificate)}, func(w io.Writer) {
				_, _ = w.Write(certificate)
			})
		},
	}
	cmd.Flags().BoolVar(&constrained, "constrained", false,
		"print the form that is valid only for the cloud's own domain, for browsers and system trust stores")
	cmd.Flags().BoolVar(&acm, "acm", false, "print the CA of the certificates that Certificate Manager issues")
	cmd.MarkFlagsMutuallyExclusive("constrained", "acm")
	return cmd
}

func caFailure(cfg *config.Config, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("no cloud has run in %s yet: start spinifex up, or select a cloud with --data-dir",
			cfg.Node.DataDir)
	}
	return failed(err)
}
