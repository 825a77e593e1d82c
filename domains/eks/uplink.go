package eks

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/mulgadc/spinifex/domains/eks/access"
	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/domains/eks/issuer"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Clusters answers the control planes in every daemon, whoever holds their leases.
func (s *Service) Clusters(keys access.Keys, logs logsapi.Writer) controlplane.Clusters {
	return uplink{s.records, keys, logs}
}

type uplink struct {
	records *records.Records
	keys    access.Keys
	logs    logsapi.Writer
}

// Planes includes retired machines, whose API servers withdraw their addresses as they stop.
func (u uplink) Planes() (all []controlplane.Plane) {
	for _, now := range u.records.Snapshots() {
		for c := range records.Each[cluster](now) {
			for _, p := range c.Planes {
				for _, machine := range []string{p.Machine, p.Retired} {
					if machine != "" {
						all = append(all, controlplane.Plane{Account: c.Account, Cluster: c.ID, Machine: machine})
					}
				}
			}
		}
	}
	return all
}

// Login implements controlplane.Clusters.
func (u uplink) Login(ctx context.Context, p controlplane.Plane, token string) (login controlplane.Login, err error) {
	// Anybody can send a token, so the store is asked only for one that is signed.
	c := records.Find[cluster](u.records.Snapshot(p.Account), p.Cluster)
	if c == nil {
		return login, fmt.Errorf("%w: the cluster no longer exists", access.ErrDenied)
	}
	if login.Principal, err = u.keys.Verify(ctx, token, c.Name); err != nil {
		return login, err
	}
	now, err := u.records.Read(ctx, p.Account)
	if err != nil {
		return login, err
	}
	login.ConfigMap = c.AuthenticationMode != "API"
	entry := records.First(now, func(e *accessEntry) bool { return e.Cluster == c.ID && e.PrincipalID == login.Principal.ID })
	if entry == nil {
		return login, nil
	}
	login.Entry = &access.Mapping{Username: entry.Username, Groups: entry.Groups}
	for _, policy := range entry.Policies {
		login.Entry.Grants = append(login.Entry.Grants,
			access.Grant{Policy: path.Base(*policy.PolicyArn), Namespaces: policy.AccessScope.Namespaces})
	}
	return login, nil
}

// Deliver drops what is not wanted, and what CloudWatch Logs refuses for good.
func (u uplink) Deliver(ctx context.Context, p controlplane.Plane, batch controlplane.LogBatch) error {
	now, err := u.records.Read(ctx, p.Account) // the control plane may know of a log type before this daemon's copy does
	if err != nil {
		return err
	}
	c := records.Find[cluster](now, p.Cluster)
	if c == nil || c.doomed() || !slices.Contains(c.Logs, batch.Type) {
		return nil
	}
	err = u.logs.Write(ctx, logsapi.Batch{ID: fmt.Sprintf("%.40s", batch.ID), Events: batch.Events, Target: logsapi.Target{
		Account: c.Account, Group: "/aws/eks/" + c.Name + "/cluster", Stream: batch.Stream(p.Machine), CreateGroup: true,
	}})
	if logsapi.Refused(err) {
		return nil
	}
	return err
}

// Issuer returns that of the cluster with an id, as far as this process has heard; nil for none.
func (s *Service) Issuer(id string) *issuer.Issuer { return issuerAmong(s.records.Snapshots(), id) }

func issuerAmong(accounts []*records.Snapshot, id string) *issuer.Issuer {
	for _, now := range accounts {
		if c := records.Find[cluster](now, id); c != nil {
			return &issuer.Issuer{URL: c.Issuer, Keys: []byte(c.JWKS)}
		}
	}
	return nil
}

// IssuerKeys is oidc.Options.Own. The issuer of a deleted cluster has no keys, whoever may answer at its name.
func (s *Service) IssuerKeys(ctx context.Context, url string) ([]byte, error) {
	base, id := path.Split(url)
	found := s.Issuer(id)
	if found == nil && base == s.IssuerBase {
		accounts, err := s.records.ReadAll(ctx)
		if err != nil {
			return nil, err
		}
		if found = issuerAmong(accounts, id); found == nil {
			return []byte(`{"keys":[]}`), nil
		}
	}
	if found == nil || found.URL != url {
		return nil, nil
	}
	return found.Keys, nil
}
