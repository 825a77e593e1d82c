package sts

import (
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// maxHolders bounds the accounts of a chain of roles, and so the size of a token.
const maxHolders = 32

// holders returns Session.Holders for a session that the caller begins in an account.
func (s *Service) holders(call *aws.Call, account string) ([]string, error) {
	var holders []string
	if call.Session == stsapi.KindRole && call.Key != nil { // a gateway of an earlier release sends no key
		previous, err := stsapi.Open(s.deps.Sealer, call.Key.ID, call.Key.SessionToken)
		if err != nil {
			return nil, fmt.Errorf("sts: open the caller's session: %w", err)
		}
		holders = previous.Holders
	}
	if call.Account != account && !slices.Contains(holders, call.Account) {
		holders = append(holders, call.Account)
	}
	if len(holders) > maxHolders {
		return nil, denied("A chain of roles can pass through at most %d accounts.", maxHolders)
	}
	return holders, nil
}

// withCallerKey gives an operation its caller's session token.
func withCallerKey(op aws.Operation) aws.Operation {
	op.CallsAsCaller = true
	return op
}
