package iam

import "github.com/mulgadc/spinifex/domains/domainapi"

// AccountsLeaseKey elects the one daemon that makes and takes down what accounts have.
const AccountsLeaseKey = "iam.accounts"

// Domain is what the service is to the cloud, together with the keeper of the accounts.
func (s *Service) Domain(k *AccountKeeper) domainapi.Domain {
	return domainapi.Domain{
		Operations: Operations(s), Taggable: Taggable(s),
		Leases: []string{AccountsLeaseKey}, Loops: []domainapi.Loop{{Name: AccountsLeaseKey, Run: k.Run}},
	}
}
