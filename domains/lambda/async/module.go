package async

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/metrics/periodic"
)

// The work queues. Reports have their own, so that slow functions do not delay them.
const (
	eventQueue  = "lambda-events"
	reportQueue = "lambda-reports"
)

// Service is the running service. It is safe for concurrent use.
type Service struct {
	host    domainapi.Host
	catalog lambdaapi.Catalog
	tally   periodic.Tally
	gate    gate
	faults  faults

	// The other fields are nil in a process without a daemon.
	work    sqsapi.WorkQueues
	invoker lambdaapi.Invoker
	buckets s3api.Buckets
}

// Module describes the service to every process.
func Module() domainapi.Module {
	return domainapi.Module{Name: "async", Calls: []rpc.Declaration{enqueueCall()}}
}

// New creates the Service that a gateway and a daemon share.
func New(host domainapi.Host, catalog lambdaapi.Catalog) *Service {
	return &Service{host: host, catalog: catalog}
}

// Queue returns the interface that accepts events.
func (s *Service) Queue() lambdaapi.EventQueue { return s }

// WithBuckets lets destinations be S3 buckets. Call it before the loops of Domain run.
func (s *Service) WithBuckets(buckets s3api.Buckets) *Service {
	s.buckets = buckets
	return s
}

// Domain returns what the daemon runs. Call it before the process serves requests.
func (s *Service) Domain(work sqsapi.WorkQueues, invoker lambdaapi.Invoker) domainapi.Domain {
	s.work = work
	s.invoker = invoker
	return domainapi.Domain{
		Health: []domainapi.HealthCheck{{Name: "lambda.events", Find: s.faults.find}},
		Loops: []domainapi.Loop{
			{Name: "lambda.events", Run: s.runEvents},
			{Name: "lambda.destinations", Run: s.runReports},
			domainapi.Serve("lambda.enqueue", s.host.RPC, enqueueCall(), s.serveEnqueue),
		},
	}
}

func (s *Service) runEvents(ctx context.Context) error {
	return s.work.ConsumeLong(ctx, eventQueue, s.handleEvent)
}

func (s *Service) runReports(ctx context.Context) error {
	return s.work.Consume(ctx, reportQueue, s.handleReport)
}

// keepUnreadable is the result for an item that cannot be decoded. A newer release may be able to read it.
func (s *Service) keepUnreadable(d sqsapi.Delivery, err error) time.Duration {
	s.host.Log.Error("cannot decode a Lambda work item; keeping it", "account", d.Account, "error", err)
	return time.Hour
}
