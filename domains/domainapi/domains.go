package domainapi

import (
	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Domains are several, whose parts it puts together in their order.
type Domains []Domain

func gather[T any](all Domains, of func(Domain) []T) []T {
	var out []T
	for _, d := range all {
		out = append(out, of(d)...)
	}
	return out
}

// Operations are those of all.
func (all Domains) Operations() []aws.Operation {
	return gather(all, func(d Domain) []aws.Operation { return d.Operations })
}

// Leases are the keys of all.
func (all Domains) Leases() []string {
	return gather(all, func(d Domain) []string { return d.Leases })
}

// Quotas are those of all.
func (all Domains) Quotas() []quotaapi.Kind {
	return gather(all, func(d Domain) []quotaapi.Kind { return d.Quotas })
}

// Taggable are the kinds of all.
func (all Domains) Taggable() []taggingapi.Kind {
	return gather(all, func(d Domain) []taggingapi.Kind { return d.Taggable })
}

// BlobOwners are those of all.
func (all Domains) BlobOwners() []objectstore.Owner {
	return gather(all, func(d Domain) []objectstore.Owner { return d.BlobOwners })
}

// Garbage are the collectors of all.
func (all Domains) Garbage() []machinesapi.Collector {
	return gather(all, func(d Domain) []machinesapi.Collector { return d.Garbage })
}

// Loops are those of all.
func (all Domains) Loops() []Loop {
	return gather(all, func(d Domain) []Loop { return d.Loops })
}

// Accounts are the parts of those that do something when accounts come and go.
func (all Domains) Accounts() []accountapi.Part {
	return gather(all, func(d Domain) []accountapi.Part {
		if d.Account.Name == "" {
			return nil
		}
		return []accountapi.Part{d.Account}
	})
}

// Names are the sources of those that have names in the platform's zone.
func (all Domains) Names() []dnsapi.Source {
	return gather(all, func(d Domain) []dnsapi.Source {
		if d.Names == nil {
			return nil
		}
		return []dnsapi.Source{d.Names}
	})
}
