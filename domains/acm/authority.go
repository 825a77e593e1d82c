package acm

import (
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seal"
)

// Authority returns the CA of requested certificates. It is not the gateways' CA: any account can host a zone of any
// name, and must not get a certificate that the API's clients trust.
func Authority(sealer *seal.Sealer) (*pki.CA, error) {
	secret, err := sealer.Derive("acm certificate authority")
	if err != nil {
		return nil, err
	}
	return pki.DeriveCA("Spinifex certificates "+sealer.KeyID(), secret)
}
