// Package apica derives the certificate authority of the cloud's API from the sealing key.
//
// Every gateway has that key, so the authority is the same on all of them, with or without a cluster and after a
// restore. The nodes' own authority cannot serve here: a gateway on a separate host must not have its key.
package apica

import (
	"fmt"

	"github.com/mulgadc/spinifex/foundation/apinames"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seal"
)

// Derive returns the authority that certifies gateways and database servers.
func Derive(sealer *seal.Sealer) (*pki.CA, error) {
	secret, err := sealer.Derive("api certificate authority")
	if err != nil {
		return nil, err
	}
	return pki.DeriveCA("Spinifex cloud "+sealer.KeyID(), secret)
}

// Load derives the authority from the sealing key in the file that node.sealing_key names.
func Load(keyFile string) (*pki.CA, error) {
	sealer, err := seal.Load(keyFile)
	if err != nil {
		return nil, fmt.Errorf("node.sealing_key = %q: %w", keyFile, err)
	}
	return Derive(sealer)
}

// GuestCertificate returns the name-constrained root certificate (PEM) that guests trust.
func GuestCertificate(keyFile, baseDomain string) ([]byte, error) {
	ca, err := Load(keyFile)
	if err != nil {
		return nil, err
	}
	return ca.Constrained(apinames.GuestDomains(baseDomain)...)
}
