package domainapi

import (
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// IgnoredSetting is a setting that a resource stores and returns, but that has no effect in this cloud. A value that
// asks for what is already so is not one.
type IgnoredSetting struct {
	Account string `json:"account"`
	// Service is the signing name, such as "rds".
	Service string `json:"service"`
	// Resource is the kind and the name or ID, such as "database orders".
	Resource string `json:"resource"`
	// Name is the setting's name in AWS's API, such as "MonitoringInterval".
	Name string `json:"name"`
	// Value is short and never a secret. A list or a document is summarized, as in "2 rules".
	Value string `json:"value"`
	// Policy is a stored policy document, in place of Value. The report has a setting for each condition key that the
	// document tests and that the cloud never sets.
	Policy string `json:"-"`
}

// AppendPolicy appends a setting with a Policy, unless the document cannot test a condition key.
func AppendPolicy(settings []IgnoredSetting, stored IgnoredSetting) []IgnoredSetting {
	if !strings.Contains(stored.Policy, "Condition") && !strings.ContainsAny(stored.Policy, `$\`) {
		return settings
	}
	return append(settings, stored)
}

// findPolicies returns the IgnoredFinder for the policies of a type of resource.
func findPolicies(t resource.Descriptor) IgnoredFinder {
	return FindIgnored(aws.SigningName(t.Service), t.Records, func(snapshot *records.Snapshot) []IgnoredSetting {
		var settings []IgnoredSetting
		for arn, document := range t.Policies(snapshot) {
			parsed, _ := aws.ParseARN(arn) // the type has formatted it
			name := parsed.Resource
			for _, separator := range []string{"/", ":"} {
				name = strings.TrimPrefix(name, t.Name+separator)
			}
			stored := IgnoredSetting{Resource: t.Name + " " + name, Name: "Policy", Policy: document}
			settings = AppendPolicy(settings, stored)
		}
		return settings
	})
}

// IgnoredFinder returns a service's ignored settings in one account, or in all accounts if account is empty. It runs
// only when an operator asks. An error means that the list may be incomplete.
type IgnoredFinder func(ctx context.Context, account string) ([]IgnoredSetting, error)

// FindIgnored returns an IgnoredFinder that calls find with the current records of each account, and fills in the
// Account and Service of its results.
func FindIgnored(service string, source *records.Records, find func(*records.Snapshot) []IgnoredSetting) IgnoredFinder {
	return func(ctx context.Context, account string) ([]IgnoredSetting, error) {
		snapshots, err := source.ReadAll(ctx)
		var settings []IgnoredSetting
		for _, snapshot := range snapshots {
			if account != "" && snapshot.Account != account {
				continue
			}
			if fault := snapshot.Fault(); fault != nil {
				err = errors.Join(err, fault)
				continue
			}
			for _, setting := range find(snapshot) {
				setting.Account = snapshot.Account
				setting.Service = service
				settings = append(settings, setting)
			}
		}
		return settings, err
	}
}

// IgnoredFinders returns the finders of all domains.
func (all Domains) IgnoredFinders() []IgnoredFinder {
	return gather(all, func(d Domain) []IgnoredFinder { return d.Ignored })
}
