package quiet

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

// The limits are in cores.
const (
	// idleLimit applies before a benchmark, and includes the kernel.
	idleLimit  = 0.2
	idleWindow = 2 * time.Second
	// MeanLimit applies to other processes during a whole benchmark, and separately to the steal time.
	MeanLimit = 0.1
	// PeakLimit applies to them during each Interval.
	PeakLimit = 0.5
	// Interval is the time between two samples during a benchmark.
	Interval = 5 * time.Second
)

// ErrBusy means that other work would distort a measurement.
var ErrBusy = errors.New("the machine is busy")

// Machine is the view of one process, whose descendants are the benchmarks. That process must adopt their orphans.
type Machine struct {
	// Proc is the file system at /proc.
	Proc fs.FS
	Self int
}

// Await waits until the machine is idle, or returns ErrBusy after the limit. It returns how long the machine was busy.
func (m Machine) Await(ctx context.Context, limit time.Duration) (waited time.Duration, _ error) {
	for {
		before, _, err := m.cpuTimes()
		if err != nil {
			return waited, err
		}
		began := time.Now()
		if err := retry.Sleep(ctx, idleWindow); err != nil {
			return waited, err
		}
		after, _, err := m.cpuTimes()
		if err != nil {
			return waited, err
		}
		elapsed := time.Since(began)
		cores := (after - before).Seconds() / elapsed.Seconds()
		if cores <= idleLimit {
			return waited, nil
		}
		waited += elapsed
		if waited >= limit {
			return waited, fmt.Errorf("%w: %.2f cores are in use (limit %.2f)", ErrBusy, cores, idleLimit)
		}
	}
}

// Load is the CPU use of other processes during a benchmark, in cores.
type Load struct {
	Mean, Peak float64
	// Busiest is the process that used the most during the peak, counting its exited children.
	Busiest string
	// Stolen is what a virtual machine's host withheld on average.
	Stolen float64
}

// Check returns ErrBusy if the load is over a limit.
func (l Load) Check() error {
	if l.Stolen > MeanLimit {
		return fmt.Errorf("%w: its host withheld %.2f cores (limit %.2f)", ErrBusy, l.Stolen, MeanLimit)
	}
	if l.Mean <= MeanLimit && l.Peak <= PeakLimit {
		return nil
	}
	return fmt.Errorf("%w: other processes used %.2f cores (limit %.2f), and %.2f at the peak (limit %.2f), led by %s",
		ErrBusy, l.Mean, MeanLimit, l.Peak, PeakLimit, l.Busiest)
}

// Watch measures the load until done is closed.
func (m Machine) Watch(done <-chan struct{}) (Load, error) {
	var load Load
	var total time.Duration
	began := time.Now()
	before, err := m.others()
	if err != nil {
		return load, err
	}
	_, stolenBefore, err := m.cpuTimes()
	if err != nil {
		return load, err
	}
	ticker := time.NewTicker(Interval)
	defer ticker.Stop()
	for running := true; running; {
		select {
		case <-ticker.C:
		case <-done:
			running = false
		}
		after, err := m.others()
		if err != nil {
			return load, err
		}
		used, busiest := usedBetween(before, after)
		total += used
		if cores := used.Seconds() / Interval.Seconds(); cores > load.Peak {
			load.Peak = cores
			load.Busiest = busiest
		}
		before = after
	}
	_, stolenAfter, err := m.cpuTimes()
	if err != nil {
		return load, err
	}
	elapsed := max(time.Since(began), Interval).Seconds()
	load.Mean = total.Seconds() / elapsed
	load.Stolen = (stolenAfter - stolenBefore).Seconds() / elapsed
	return load, nil
}

// usedBetween subtracts sums, because the time of a process that exits moves to its parent. This also counts
// processes that start and exit between two samples.
func usedBetween(before, after map[int]process) (used time.Duration, busiest string) {
	var most time.Duration
	for pid, p := range after {
		used += p.cpu
		if added := p.cpu - before[pid].cpu; added > most {
			most = added
			busiest = fmt.Sprintf("%s (%d)", p.name, pid)
		}
	}
	for _, p := range before {
		used -= p.cpu
	}
	return max(used, 0), busiest // the time of a child is lost if its parent ignores SIGCHLD
}
