package core

import (
	"cmp"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// MaxIDsPerCall is the maximum number of resources that one call can tag, delete, start or stop.
	MaxIDsPerCall = 1000
	// BatchSize is the number of records that a large call writes in one change.
	BatchSize = 90
)

// CodeLimitExceeded is the error code of limits that have no code of their own.
const CodeLimitExceeded = "ResourceLimitExceeded"

// Limits bound an account regardless of its quotas. Every node holds all records in memory, so one account must not be
// able to exhaust it.
type Limits struct {
	Records    int // of one kind
	Interfaces int
	Size       int // bytes of all records together
}

// DefaultLimits returns the limits of every account.
func DefaultLimits() Limits { return Limits{Records: 10_000, Interfaces: 50_000, Size: 64 << 20} }

// limitCode returns the error code for too many resources of a kind.
func (s *Store) limitCode(kind string) string {
	for _, k := range s.quotas {
		if k.Token == kind {
			return k.Denied(0).Code
		}
	}
	codes := map[string]string{
		ec2api.KindEndpoint:   "VpcEndpointLimitExceeded",
		ec2api.KindRouteTable: "RouteTableLimitExceeded",
		ec2api.KindNetworkACL: "NetworkAclLimitExceeded",
		ec2api.KindNATGateway: "NatGatewayLimitExceeded",
		ec2api.KindFlowLog:    "FlowLogsLimitExceeded",
	}
	return cmp.Or(codes[kind], CodeLimitExceeded)
}

// CheckLimits rejects a change that grows the account beyond its Limits.
func (c *Change) CheckLimits(before *records.Snapshot) error {
	for _, r := range Kinds() {
		maximum := c.store.Limits.Records
		if r.Record == ec2api.KindInterface {
			maximum = c.store.Limits.Interfaces
		}
		if n := c.Records.Len(r.Record); r.Record != "" && n > maximum && n > before.Len(r.Record) {
			return aws.Errorf(c.store.limitCode(r.Record),
				"The account has reached the maximum number of resources of type %s: %d.", r.Type, maximum)
		}
	}
	if c.Records.Size() > c.store.Limits.Size && c.Records.Size() > before.Size() {
		return aws.Errorf(CodeLimitExceeded,
			"The account's resources exceed the size limit of %d bytes. Delete some resources, or remove tags "+
				"and entries from them.", c.store.Limits.Size)
	}
	return nil
}
