package logs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/insights"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/memorylimit"
)

const (
	// A node runs up to maxSlots queries at a time, half of them for one account. It holds up to maxJobs with those
	// that wait.
	maxSlots = 4
	maxJobs  = 300

	// queryBytes bounds what a query holds, and resultBytes its encoded result.
	queryBytes  = 64 << 20
	resultBytes = 32 << 20
	// queryTimeout includes the wait for a slot.
	queryTimeout = 15 * time.Minute

	heartbeatEvery = 2 * time.Second
	// reportTimeout bounds the last report of a query while the daemon stops.
	reportTimeout = 2 * time.Second
)

var errQueryTimeout = errors.New("the query has timed out")

// job is a query that this node has accepted.
type job struct {
	account, id string
	query       *insights.Query
	groups      []*store.Group
	// start and end are in milliseconds; end is exclusive.
	start, end int64
	limit      int

	// turn is closed when the job gets a slot.
	turn                    chan struct{}
	running                 atomic.Bool
	bytes, scanned, matched atomic.Int64
}

func (j *job) report(r *store.Run) {
	if j.running.Load() {
		r.Status = store.RunRunning
	}
	r.Progress = store.Progress{Bytes: j.bytes.Load(), Scanned: j.scanned.Load(), Matched: j.matched.Load()}
}

// runner executes the queries that were started through this node. Their state is in the store, for all nodes.
type runner struct {
	store    *store.Store
	log      *slog.Logger
	accepted chan *job
	slots    int

	mu sync.Mutex
	// jobs are oldest first.
	jobs []*job
}

func newRunner(events *store.Store, log *slog.Logger) *runner {
	slots := min(int(memorylimit.ProcessBudgets().LogQueries/queryBytes), maxSlots)
	return &runner{store: events, log: log, accepted: make(chan *job, maxJobs), slots: slots}
}

// submit records a run and queues its job.
func (r *runner) submit(ctx context.Context, run *store.Run, j *job) error {
	j.turn = make(chan struct{})
	r.mu.Lock()
	full := len(r.jobs) >= maxJobs
	if !full {
		r.jobs = append(r.jobs, j)
		r.assignSlots()
	}
	r.mu.Unlock()
	if full {
		return aws.Errorf("LimitExceededException", "Too many queries are waiting. Please try again shortly.")
	}
	if j.running.Load() {
		run.Status = store.RunRunning
	}
	if err := r.store.InsertRun(ctx, run); err != nil {
		r.release(j)
		return err
	}
	r.accepted <- j // it has room for all jobs
	return nil
}

func (r *runner) release(j *job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.jobs = slices.DeleteFunc(r.jobs, func(other *job) bool { return other == j })
	r.assignSlots()
}

// assignSlots starts the oldest jobs that may run. The caller holds mu.
func (r *runner) assignSlots() {
	total := 0
	byAccount := map[string]int{}
	for _, j := range r.jobs {
		if j.running.Load() {
			total++
			byAccount[j.account]++
		}
	}
	for _, j := range r.jobs {
		if !j.running.Load() && total < r.slots && byAccount[j.account] < r.slots/2 {
			total++
			byAccount[j.account]++
			j.running.Store(true)
			close(j.turn)
		}
	}
}

// Run executes jobs until ctx ends. Those that have not finished by then fail.
func (r *runner) Run(ctx context.Context) error {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	for {
		select {
		case j := <-r.accepted:
			jobs.Go(func() { r.supervise(ctx, j) })
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// supervise executes a job and sends its heartbeats, which also tell it that the query was stopped.
func (r *runner) supervise(ctx context.Context, j *job) {
	jobCtx, cancel := context.WithTimeoutCause(ctx, queryTimeout, errQueryTimeout)
	defer cancel()
	type outcome struct {
		result *store.Result
		err    error
	}
	done := make(chan outcome, 1)
	// Nothing waits for this goroutine after jobCtx has ended: it may take a moment to notice. The job keeps its slot
	// until then.
	go func() {
		defer r.release(j)
		result, err := r.execute(jobCtx, j)
		done <- outcome{result, err}
	}()
	heartbeat := time.NewTicker(heartbeatEvery)
	defer heartbeat.Stop()
	for {
		var end outcome
		select {
		case <-heartbeat.C:
			if err := r.store.EditRun(jobCtx, j.account, j.id, j.report); runIsOver(err) {
				return
			}
			continue
		case end = <-done:
		case <-jobCtx.Done():
			end.err = context.Cause(jobCtx)
		}
		status := store.RunComplete
		if end.err != nil && errors.Is(context.Cause(jobCtx), errQueryTimeout) {
			status = store.RunTimeout
		} else if end.err != nil {
			status = store.RunFailed
			r.log.Warn("a Logs Insights query failed", "account", j.account, "query", j.id, "error", end.err)
		}
		r.finish(ctx, j, status, end.result)
		return
	}
}

func runIsOver(err error) bool {
	return errors.Is(err, store.ErrRunEnded) || errors.Is(err, store.ErrNoRun)
}

// finish records the end of a job. If that is impossible, the run fails for lack of heartbeats.
func (r *runner) finish(ctx context.Context, j *job, status string, result *store.Result) {
	for deadline := time.Now().Add(store.RunSilence); ; {
		attempt, cancel := context.WithTimeout(ctx, store.RunSilence)
		if ctx.Err() != nil {
			cancel()
			attempt, cancel = context.WithTimeout(context.WithoutCancel(ctx), reportTimeout)
			deadline = time.Now()
		}
		err := r.store.EditRun(attempt, j.account, j.id, func(run *store.Run) {
			j.report(run)
			run.Status = status
			run.Result = result
		})
		cancel()
		if err == nil || runIsOver(err) {
			return
		}
		if !time.Now().Before(deadline) {
			r.log.Warn("cannot record the end of a query", "account", j.account, "query", j.id, "error", err)
			return
		}
		select {
		case <-time.After(heartbeatEvery):
		case <-ctx.Done():
		}
	}
}

// execute waits for a slot, reads the events and stores the result, which is nil if it has no rows.
func (r *runner) execute(ctx context.Context, j *job) (result *store.Result, err error) {
	defer func() { // a bug that one tenant's query hits must not stop the daemon
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v\n%s", value, debug.Stack())
		}
	}()
	select {
	case <-j.turn:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	run := j.query.Start(j.limit, queryBytes)
	defer context.AfterFunc(ctx, run.Cancel)()
	var keys []*store.DataKey
	for _, g := range j.groups {
		source := sourceOf(g)
		used, err := r.store.Scan(ctx, g, j.start, j.end, func(e store.Event) error {
			err := run.Add(queryEvent(e, source))
			j.bytes.Add(int64(len(e.Message)))
			j.scanned.Add(1)
			j.matched.Store(run.Matched)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("query log group %s: %w", g.Name, err)
		}
		keys = append(keys, used...)
	}
	rows, err := run.Finish(ctx)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	data, err := encodeRows(rows)
	if err != nil {
		return nil, err
	}
	if result, err = r.store.PutResult(ctx, data, keys); err != nil {
		return nil, fmt.Errorf("store the result: %w", err)
	}
	return result, nil
}

// encodeRows writes a line for each row, with the JSON that GetQueryResults returns for it.
func encodeRows(rows [][]insights.Cell) ([]byte, error) {
	var data []byte
	for _, row := range rows {
		line, err := json.Marshal(row)
		if err != nil {
			return nil, err
		}
		data = append(append(data, line...), '\n')
		if len(data) > resultBytes || len(line) > maxResponseBytes {
			return nil, insights.ErrTooLarge
		}
	}
	return data, nil
}
