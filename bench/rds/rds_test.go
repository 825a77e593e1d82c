package rds

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

var (
	binary string
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	scale  = flag.Int("scale", 10, "pgbench's scale factor")
	rounds = flag.Int("rounds", 10, "rounds for each side and workload")
)

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// BenchmarkRDS times the operations on an instance.
func BenchmarkRDS(b *testing.B) {
	r := &report.Report{Name: "rds", Columns: []string{"until available", "seconds"}, Setup: []string{
		fmt.Sprintf("PostgreSQL on a db.t3.micro with backups, filled by pgbench at scale %d", *scale),
	}}
	record := func(what string, took time.Duration) float64 {
		r.Rows = append(r.Rows, []string{what, fmt.Sprintf("%.1f", took.Seconds())})
		r.Cost(what+", seconds", took.Seconds())
		return took.Seconds()
	}
	timed := func(what string, do func()) float64 {
		start := time.Now()
		do()
		return record(what, time.Since(start))
	}
	u := rdslab.NewUser(b, rdslab.Start(b, machinelab.Options{Binary: binary}), "bench")
	var db rdslab.Endpoint
	timed("create, with the first backup", func() { db = u.Create("bench", "") })
	fill(db)
	r.Setup = append(r.Setup, "the database has "+db.SQL("SELECT pg_size_pretty(pg_database_size('app'))"))
	record(fmt.Sprintf("snapshot, median of %d", snapshots), timeSnapshots(u, db))
	timed("restore, with the first backup", func() { u.Restore("copy0") })
	timed("add a standby", func() {
		u.Do("ModifyDBInstance DBInstanceIdentifier=bench MultiAZ=true ApplyImmediately=true")
		u.Available("bench")
	})
	db.Timeout = time.Second
	db.Shell(rdslab.SignalEngine("STOP"))
	failover := timed("failover from a frozen engine, to the first commit", func() { db.Until("", "TRUNCATE pgbench_history") })
	r.Goals = []report.Goal{{What: "failover, seconds", Value: failover, Limit: 30}}
	require.NoError(b, r.Publish(*out))
}

// snapshots is how many are timed, because single ones differ by half.
const snapshots = 7

// timeSnapshots returns the median time of a snapshot of newly written data.
func timeSnapshots(u *rdslab.User, db rdslab.Endpoint) time.Duration {
	var times []time.Duration
	for i := range snapshots {
		if i > 0 {
			fill(db)
		}
		start := time.Now()
		u.Snapshot("bench", fmt.Sprint("copy", i))
		times = append(times, time.Since(start))
	}
	return report.Median(times)
}

// fill creates pgbench's tables.
func fill(db rdslab.Endpoint) {
	db.Run("pgbench", "--initialize", "--init-steps=dtGvp", fmt.Sprint("--scale=", *scale))
	db.SQL("CHECKPOINT")
}
