package executions

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/admission/storageapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/stepfunctions/catalog"
	"github.com/mulgadc/spinifex/domains/stepfunctions/jsonata"
	"github.com/mulgadc/spinifex/domains/stepfunctions/reporting"
	"github.com/mulgadc/spinifex/domains/stepfunctions/tasks"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/aws/ownercall"
	"github.com/mulgadc/spinifex/foundation/cache"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

// Catalog is the part of catalog.Catalog that executions use.
type Catalog interface {
	Resolve(ctx context.Context, account, arn string) (*catalog.Resolved, error)
	Activity(ctx context.Context, account, arn string) (*catalog.Activity, error)
	Text(ctx context.Context, as aws.Identity, r *catalog.Revision) (string, error)
	Cipher(e *catalog.Encryption, as aws.Identity) *catalog.Cipher
}

// Tasks is the part of tasks.Runner that executions use.
type Tasks interface {
	Run(context.Context, tasks.Call) tasks.Result
	Idempotent(tasks.Call) bool
	Poll(context.Context, tasks.Job) (tasks.Result, bool, error)
	Cancel(context.Context, tasks.Job) error
}

// Reporter is the part of reporting.Reporter that executions use.
type Reporter interface {
	Report(reporting.Execution, []api.HistoryEvent)
	Task(account, arn string, stage reporting.Stage, scheduled, started, now time.Time)
}

// Deps are what the service needs besides the Host and the store.
type Deps struct {
	Catalog  Catalog
	Tasks    Tasks
	JSONata  jsonata.Evaluator
	Reporter Reporter
	// StartExpress is StartExecution for an Express state machine.
	StartExpress func(
		context.Context, *aws.Call, *catalog.Resolved, *api.StartExecutionInput,
	) (*api.StartExecutionOutput, error)
	// DiskFull, which may be nil, reports whether new data must be rejected.
	DiskFull func() bool
	// HasRoom reports whether an account may store more bytes. HasRoomForDelivery does so for the steps that the
	// service retries by itself. Both may be nil.
	HasRoom, HasRoomForDelivery func(account string, bytes int) bool
}

type none = struct{}

// Service is one daemon's part in the Standard executions. It is safe for concurrent use.
type Service struct {
	host       domainapi.Host
	deps       Deps
	router     *ownercall.Router
	owner      methods
	operations []aws.Operation
	bytes      *storageapi.Guard

	revisions   *cache.Cache[string, *catalog.Revision]
	definitions *cache.Cache[string, parsedDefinition]
	// refusedReports has the executions for which the store has recently refused the result of a call.
	refusedReports *cache.Cache[ref, none]

	lanes   []*lane
	terms   sync.Map // has each *term as a key
	locks   signals  // by ref, or by account
	pollers signals  // by an activity's ARN
	taking  sync.Map // has the keys of the activities' tasks that a poll is taking
	calls   calls
}

// methods run at the owner of an account's log.
type methods struct {
	start     ownercall.Method[startRequest, *api.StartExecutionOutput]
	redrive   ownercall.Method[*api.RedriveExecutionInput, *api.RedriveExecutionOutput]
	take      ownercall.Method[poll, *api.GetActivityTaskOutput]
	await     ownercall.Method[string, bool]
	renew     ownercall.Method[claim, bool]
	finish    ownercall.Method[callReport, none]
	remove    ownercall.Method[removal, int]
	measure   ownercall.Method[string, []quotaapi.Stored]
	inventory func(context.Context, none) ([]quotaapi.Stored, error)
	problems  func(context.Context, none) ([]domainapi.Problem, error)
}

// New returns a Service, whose Handler the store must run. With zero arguments it only describes its operations.
func New(host domainapi.Host, store tablestore.Store, deps Deps) *Service {
	s := &Service{
		host:           host,
		deps:           deps,
		refusedReports: cache.New[ref, none](maxRefusedReports),
		revisions:      cache.New[string, *catalog.Revision](cachedRevisions),
		definitions:    cache.NewSized[string](cachedTextBytes, func(p parsedDefinition) int { return p.size }),
		calls:          calls{starts: make(chan func(context.Context)), interrupt: make(chan none)},
	}
	s.router = &ownercall.Router{Store: store, CheckCreate: s.checkFormat, ClientError: clientError}
	// Each of these recognizes its own earlier attempt, so the store may repeat it after an unknown outcome.
	var repeatable ownercall.Mode
	s.owner = methods{
		start:     ownercall.NewMethod(s.router, "start", ownercall.Mode{Creates: true}, s.start),
		redrive:   ownercall.NewMethod(s.router, "redrive", repeatable, s.redrive),
		take:      ownercall.NewMethod(s.router, "take", repeatable, s.takeTask),
		await:     ownercall.NewMethod(s.router, "await", repeatable, s.awaitTask),
		renew:     ownercall.NewMethod(s.router, "renew", repeatable, s.renewClaim),
		finish:    ownercall.NewMethod(s.router, "finish", repeatable, s.finishCall),
		remove:    ownercall.NewMethod(s.router, "remove", repeatable, s.remove),
		measure:   ownercall.NewMethod(s.router, "measure", repeatable, measure),
		inventory: ownercall.NewSurvey(s.router, "inventory", readInventory),
		problems:  ownercall.NewSurvey(s.router, "problems", s.readProblems),
	}
	s.bytes = storageapi.NewGuard(host.Accounting, bytesQuota(),
		func(ctx context.Context, account string) ([]quotaapi.Stored, error) {
			return s.owner.measure(ctx, account, nil, account)
		})
	s.lanes = newLanes()
	s.operations = s.newOperations()
	return s
}

// Operations returns the API's operations on executions, tasks and map runs.
func (s *Service) Operations() []aws.Operation { return slices.Clone(s.operations) }

// Domain returns the loops, the health checks and the inventory.
func (s *Service) Domain() domainapi.Domain {
	problems := func(ctx context.Context) ([]domainapi.Problem, error) { return s.owner.problems(ctx, none{}) }
	return domainapi.Domain{
		Loops:  []domainapi.Loop{{Name: "states.calls", Run: s.calls.run}},
		Health: []domainapi.HealthCheck{{Name: "states.executions", Find: problems}},
		Stored: func(ctx context.Context) ([]quotaapi.Stored, error) { return s.owner.inventory(ctx, none{}) },
	}
}

// Handler returns the part of the service that runs at the owners of the logs.
func (s *Service) Handler() tablestore.Handler { return handler{s} }

type handler struct{ service *Service }

// Serve implements tablestore.Handler.
func (h handler) Serve(ctx context.Context, db tablestore.DB, request []byte) ([]byte, error) {
	return h.service.router.Serve(ctx, db, request)
}

// Lead implements tablestore.Handler.
func (h handler) Lead(ctx context.Context, db tablestore.DB) error { return h.service.lead(ctx, db) }

// now has the precision of keys, and no monotonic reading.
func (s *Service) now() time.Time { return s.host.Clock.Now().UTC().Truncate(time.Microsecond) }

func (s *Service) checkFormat() error {
	if !s.host.FormatEnabled(formats.Workflows) {
		return catalog.Invalid(formats.NotEnabled, "Step Functions")
	}
	return nil
}

func isClientError(err error) bool {
	_, ok := errors.AsType[*aws.Error](err)
	return ok
}

func clientError(err error) error {
	switch {
	case isClientError(err):
		return err
	case errors.Is(err, tablestore.ErrUnknownOutcome):
		return aws.Unavailable("Step Functions did not respond in time. The request may still have been processed.").
			WithCause(err)
	case errors.Is(err, tablestore.ErrUnavailable):
		return aws.Unavailable("Executions are temporarily unavailable; try again.").WithCause(err)
	case errors.Is(err, tablestore.ErrFull):
		return aws.Errorf("InsufficientCapacity",
			"The cloud has no room for more data. Delete data, or ask the cloud's operator.")
	case errors.Is(err, tablestore.ErrOverloaded):
		return aws.Errorf("ThrottlingException", "Rate exceeded")
	}
	return err
}
