package daemon

import (
	"fmt"

	"github.com/mulgadc/spinifex/domains/acm"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seal"
)

// ConstrainedCertificate returns the form of APICertificate that is valid only for names in the base domain.
func ConstrainedCertificate(cfg *config.Config) ([]byte, error) {
	ca, err := deriveCA(cfg, apiCA)
	if err != nil {
		return nil, err
	}
	return ca.Constrained(cfg.DNS.BaseDomain)
}

// ACMCertificate returns the root (PEM) of the certificates that Certificate Manager issues.
func ACMCertificate(cfg *config.Config) ([]byte, error) {
	ca, err := deriveCA(cfg, acm.Authority)
	if err != nil {
		return nil, err
	}
	return ca.Certificate(), nil
}

func deriveCA(cfg *config.Config, derive func(*seal.Sealer) (*pki.CA, error)) (*pki.CA, error) {
	sealer, err := seal.Load(cfg.Node.SealingKey)
	if err != nil {
		return nil, fmt.Errorf("node.sealing_key = %q: %w", cfg.Node.SealingKey, err)
	}
	return derive(sealer)
}
