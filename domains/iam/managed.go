package iam

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"strings"
	"sync"

	"github.com/mulgadc/spinifex/domains/iam/managed"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// FormatGate is the process's *formats.Gate.
type FormatGate interface {
	Enabled(formats.Feature) bool
	Load(context.Context) error
}

// WithFormats makes the service use the legacy AWS managed policies until the cloud enables formats.ManagedPolicies.
// Call it before the first request.
func (s *Service) WithFormats(gate FormatGate) *Service {
	s.gate = gate
	return s
}

// WithFormats is like [Service.WithFormats]. Call it before Run.
func (d *Directory) WithFormats(gate FormatGate) *Directory {
	d.gate = gate
	return d
}

// knownEdition returns the edition of the AWS managed policies as of the gate's last read.
func knownEdition(gate FormatGate) managed.Edition {
	if gate == nil || gate.Enabled(formats.ManagedPolicies) {
		return managed.Published
	}
	return managed.Legacy
}

// currentEdition returns the cloud's edition of the AWS managed policies. A closed gate may be out of date or never
// have been loaded, so it is read again. An open gate stays open.
func currentEdition(ctx context.Context, gate FormatGate) (managed.Edition, error) {
	if knownEdition(gate) == managed.Legacy {
		if err := gate.Load(ctx); err != nil {
			return 0, unseen(err)
		}
	}
	return knownEdition(gate), nil
}

// managedSummary returns a policy as a record of the account "aws", without its document and description.
func managedSummary(m *managed.Policy, edition managed.Edition) *policyRecord {
	sum := sha256.Sum256([]byte(m.ARN))
	version := m.Version(edition)
	return &policyRecord{
		head: head{
			Account: "aws", Name: m.Name, Path: m.Path, Created: version.PolicyCreated,
			ID: idPolicy + base32.StdEncoding.EncodeToString(sum[:])[:17],
		},
		Default:  version.Number,
		Updated:  version.Created,
		Versions: []policyVersion{{Number: version.Number, Created: version.Created}},
	}
}

// managedRecord returns the complete record of a policy in the current edition.
func (s *Service) managedRecord(ctx context.Context, m *managed.Policy) (*policyRecord, error) {
	edition, err := currentEdition(ctx, s.gate)
	if err != nil {
		return nil, err
	}
	record := managedSummary(m, edition)
	record.Description = m.Description(edition)
	record.Versions[0].Document, err = m.Document(edition)
	return record, err
}

// listedPolicy is an entry of ListPolicies, which sorts by order.
type listedPolicy struct {
	address, path, order string
	own                  *policyRecord // nil for an AWS managed policy
}

func listPolicy(p *policyRecord) listedPolicy {
	arn := p.arn("policy")
	return listedPolicy{address: arn, path: p.Path, order: strings.ToLower(arn), own: p}
}

func listManagedPolicy(m *managed.Policy) listedPolicy {
	return listedPolicy{address: m.ARN, path: m.Path, order: strings.ToLower(m.ARN)}
}

// managedList has the entries of all AWS managed policies, in order.
var managedList = sync.OnceValue(func() []listedPolicy { return each(managed.All(), listManagedPolicy) })

func (p listedPolicy) record(edition managed.Edition) *policyRecord {
	if p.own != nil {
		return p.own
	}
	return managedSummary(managed.Find(p.address), edition)
}

// ManagedPolicyARNs returns the ARNs of AWS's managed policies by their names.
func ManagedPolicyARNs() map[string]string {
	arns := map[string]string{}
	for _, m := range managed.All() {
		arns[m.Name] = m.ARN
	}
	return arns
}
