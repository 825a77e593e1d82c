package iam

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws/api/organizations"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// AllAccounts is the target that stands for the organization's root.
	AllAccounts = "all"
	// FullAccessPolicy is the service control policy that every target has until it is detached.
	FullAccessPolicy = "FullAWSAccess"

	fullAccessARN      = "arn:aws:organizations::aws:policy/service_control_policy/p-FullAWSAccess"
	fullAccessDocument = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`

	kindControl = "control"
	controlKey  = SystemAccount + "." + kindControl + ".policies"
)

// ControlPolicy is a service control policy.
type ControlPolicy struct {
	Name     string `json:"name"`
	ARN      string `json:"arn"`
	Document string `json:"document"`
	// Targets are account IDs and AllAccounts.
	Targets []string `json:"targets"`
}

// controlRecord has all service control policies with their targets, so that no reader sees half a change.
type controlRecord struct {
	Version  int             `json:"version"`
	Policies []ControlPolicy `json:"policies"`
	// Restricted are the targets from which FullAccessPolicy is detached.
	Restricted []string `json:"restricted"`
}

func fullAccess() ControlPolicy {
	return ControlPolicy{Name: FullAccessPolicy, ARN: fullAccessARN, Document: fullAccessDocument, Targets: []string{}}
}

// attachedTo returns the policies of one target.
func (r *controlRecord) attachedTo(target string) (attached []ControlPolicy) {
	if !slices.Contains(r.Restricted, target) {
		attached = append(attached, fullAccess())
	}
	for _, p := range r.Policies {
		if slices.Contains(p.Targets, target) {
			attached = append(attached, p)
		}
	}
	return attached
}

// controls is a compiled controlRecord. Its zero value limits nobody.
type controls struct {
	// levels omits the targets that have only FullAccessPolicy.
	levels map[string][]policy.Source
	// faults has the targets whose policies cannot be read.
	faults map[string]error
}

func (r *controlRecord) compile(cache *policy.Cache) controls {
	c := controls{levels: map[string][]policy.Source{}, faults: map[string]error{}}
	add := func(p ControlPolicy) {
		parsed, err := cache.Parse(p.Document, policy.Identity)
		for _, target := range p.Targets {
			if err != nil {
				c.faults[target] = fmt.Errorf("parse the service control policy %s: %w", p.Name, err)
				continue
			}
			c.levels[target] = append(c.levels[target], policy.Source{ID: p.ARN, Policy: parsed})
		}
	}
	restricted := map[string]bool{}
	for _, target := range r.Restricted {
		restricted[target] = true
		c.levels[target] = nil
	}
	for _, p := range r.Policies {
		add(p)
	}
	full := fullAccess()
	for target := range c.levels {
		if !restricted[target] {
			full.Targets = append(full.Targets, target)
		}
	}
	add(full)
	return c
}

// of returns policy.Set.Control for an account's principals. As on AWS, the management account has none.
func (c controls) of(account string) (levels [][]policy.Source, err error) {
	if account == AdministratorAccount {
		return nil, nil
	}
	for _, target := range [...]string{AllAccounts, account} {
		if err := c.faults[target]; err != nil {
			return nil, err
		}
		if level, limited := c.levels[target]; limited {
			levels = append(levels, level)
		}
	}
	return levels, nil
}

// applyControls puts the controlRecord into a view. Unlike other records, it must not count as missing if it is
// unreadable, because that would lift every policy.
func (d *Directory) applyControls(v *view, e kvstore.Entry) {
	if e.Key != controlKey {
		return
	}
	v.controls = controls{}
	if e.Deleted {
		return
	}
	record, err := kvstore.NewStore[controlRecord](nil, recordVersion).Decode(e.Value)
	if err != nil {
		v.controls.faults = map[string]error{AllAccounts: storeError("read", controlKey, err)}
	} else {
		v.controls = record.compile(d.cache)
	}
	for target, fault := range v.controls.faults {
		d.log.Error("cannot read service control policies; refusing the target's calls",
			"target", target, "error", fault)
	}
}

func (s *Service) readControls(ctx context.Context) (*controlRecord, error) {
	record, _, err := s.controls.Get(ctx, controlKey)
	if errors.Is(err, kvstore.ErrNotFound) {
		return &controlRecord{}, nil
	}
	if err != nil {
		return nil, storeError("read", controlKey, err)
	}
	return record, nil
}

// findIgnoredControls implements domainapi.IgnoredFinder. The management account owns all policies, and the report of
// another account has the ones that limit it.
func (s *Service) findIgnoredControls(ctx context.Context, account string) ([]domainapi.IgnoredSetting, error) {
	record, err := s.readControls(ctx)
	if err != nil {
		return nil, err
	}
	if account == "" {
		account = AdministratorAccount
	}
	var settings []domainapi.IgnoredSetting
	for _, p := range record.Policies {
		if account == AdministratorAccount || p.appliesTo(account) {
			settings = domainapi.AppendPolicy(settings, domainapi.IgnoredSetting{
				Account: account, Service: organizations.Service, Resource: "service control policy " + p.Name,
				Name: "Content", Policy: p.Document,
			})
		}
	}
	return settings, nil
}

func (p ControlPolicy) appliesTo(account string) bool {
	return slices.Contains(p.Targets, AllAccounts) || slices.Contains(p.Targets, account)
}
