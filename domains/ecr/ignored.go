package ecr

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/btree"
)

// findIgnored implements domainapi.IgnoredFinder. Account IDs have one length, so an ID is a prefix of no other.
func (s *Service) findIgnored(ctx context.Context, account string) ([]domainapi.IgnoredSetting, error) {
	var found []domainapi.IgnoredSetting
	for settings, err := range btree.Each[registrySettings](ctx, s.table, registryRows+account) {
		if err != nil {
			return found, err
		}
		if settings.Policy != nil {
			found = domainapi.AppendPolicy(found, domainapi.IgnoredSetting{
				Account: settings.Account, Service: signingName, Resource: "registry",
				Name: "policyText", Policy: settings.Policy.Effective,
			})
		}
		if c := settings.Scanning; c != nil {
			found = append(found, domainapi.IgnoredSetting{
				Account:  settings.Account,
				Service:  signingName,
				Resource: "registry",
				Name:     "scanningConfiguration",
				Value:    fmt.Sprintf("%s, rules: %d", *c.ScanType, len(c.Rules)),
			})
		}
	}
	for r, err := range btree.Each[repository](ctx, s.table, repositoryRows+account) {
		if err != nil {
			return found, err
		}
		found = domainapi.AppendPolicy(found, domainapi.IgnoredSetting{
			Account: r.Account, Service: signingName, Resource: "repository " + r.Name,
			Name: "policyText", Policy: r.Effective,
		})
		if r.ScanOnPush {
			found = append(found, domainapi.IgnoredSetting{
				Account:  r.Account,
				Service:  signingName,
				Resource: "repository " + r.Name,
				Name:     "scanOnPush",
				Value:    "true",
			})
		}
	}
	return found, nil
}
