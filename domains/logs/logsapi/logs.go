package logsapi

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// AWS's limits. An event counts with its message and EventOverhead.
const (
	MaxBatchEvents = 10_000
	MaxBatchBytes  = 1 << 20
	EventOverhead  = 26
)

const (
	// partBytes leaves room for a target in the 1 MiB that a NATS server takes by default.
	partBytes = MaxBatchBytes - 8<<10
	// MaxMessage is the longest message of a Writer.
	MaxMessage = partBytes - EventOverhead
)

// Event is a line of a log.
type Event struct {
	// Time is in milliseconds since 1970.
	Time    int64
	Message string
}

// Target is a log stream. It is created when it is missing.
type Target struct {
	Account string `json:"account"`
	Group   string `json:"group"`
	Stream  string `json:"stream"`
	// CreateGroup also creates a missing group. Without it that is ResourceNotFoundException.
	CreateGroup bool `json:"create_group,omitzero"`
	// Service is set where AWS delivers as a service principal, such as "route53.amazonaws.com". The account's
	// resource policies can then deny the delivery. SourceARN is the resource that the events are about.
	Service   string `json:"service,omitzero"`
	SourceARN string `json:"source_arn,omitzero"`
	// NeedsPolicy also rejects the delivery unless a resource policy allows Service.
	NeedsPolicy bool `json:"needs_policy,omitzero"`
}

// Batch is events for one stream, of any number and in any order. Empty messages are dropped, those above MaxMessage
// are cut, and invalid UTF-8 is replaced. A batch without events only creates the target.
type Batch struct {
	Target
	// ID makes a retry safe: a batch with the ID of one of the stream's last 16 is not stored again. It is optional;
	// a range of file offsets will do.
	ID     string
	Events []Event
	// KeptAtQuota is set by a writer that can deliver the events later if the storage quota rejects them. Those of
	// other writers are lost, so metric filters count them although they are not stored.
	KeptAtQuota bool
}

// Writer stores events. Without Target.Service no policy is evaluated: the caller authorizes whom it acts for.
type Writer interface {
	// Write returns once the events are durable and readable on every node. Retry unless Refused(err).
	Write(ctx context.Context, batch Batch) error
}

// Logs is what services in a daemon can use.
type Logs interface {
	Writer
	// GroupExists reports whether an account has a log group.
	GroupExists(ctx context.Context, account, group string) (bool, error)
}

// Deliveries is for a service that sets up a delivery as its service principal.
type Deliveries interface {
	Logs
	// MayDeliver reports whether the account's resource policies let Target.Service start a delivery.
	MayDeliver(ctx context.Context, to Target) (bool, error)
}

// Refused reports whether err is an *aws.Error that a retry does not cure, such as a missing group. Users may see it.
func Refused(err error) bool {
	refusal, ok := errors.AsType[*aws.Error](err)
	return ok && refusal.Status < 500
}

// QuotaCode is the error code of a write beyond the account's storage quota.
const QuotaCode = "ServiceQuotaExceededException"

// AtQuota reports whether a Write was Refused for the storage quota.
func AtQuota(err error) bool {
	refusal, ok := errors.AsType[*aws.Error](err)
	return ok && refusal.Code == QuotaCode
}

// GroupARN returns the ARN of a log group, without the ":*" that DescribeLogGroups appends.
func GroupARN(region, account, group string) string {
	return aws.ARN{Service: "logs", Region: region, Account: account, Resource: "log-group:" + group}.String()
}

// StreamARN returns the resource of logs:CreateLogStream and logs:PutLogEvents.
func StreamARN(region, account, group, stream string) string {
	return GroupARN(region, account, group) + ":log-stream:" + stream
}
