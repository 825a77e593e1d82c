package rds

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

var (
	binary string
	out    = flag.String("out", "", "write the figures to the page in this `directory`")
	scale  = flag.Int("scale", 10, "pgbench's scale factor")
	rounds = flag.Int("rounds", 6, "rounds for each side and workload")
)

const clients = 8

func TestMain(m *testing.M) { machinelab.Main(m, &binary) }

func BenchmarkRDS(b *testing.B) {
	r := &report.Report{Name: "rds", Columns: []string{"pgbench", "RDS, tps", "bare, tps", "ratio"}, Setup: []string{
		fmt.Sprintf("Scale %d, %d clients with TLS, %d alternating rounds of 3 s. RDS: a db.t3.micro with backups, by its public "+
			"address. Bare: the same programs and settings on the same host, without machine, volume, VPC or backups.",
			*scale, clients, *rounds), report.Load(),
	}}
	times := report.Table{Title: "Operations", Columns: []string{"until available", "seconds"}}
	timed := func(what string, do func()) float64 {
		start := time.Now()
		do()
		took := time.Since(start).Seconds()
		times.Rows = append(times.Rows, []string{what, fmt.Sprintf("%.1f", took)})
		return took
	}
	u := rdslab.NewUser(b, rdslab.Start(b, machinelab.Options{Binary: binary}), "bench")
	var db rdslab.Endpoint
	timed("create, with the first backup", func() { db = u.Create("bench", "") })
	sides := []rdslab.Endpoint{db, startBare(u, db)}
	for _, side := range sides {
		side.Run("pgbench", "--initialize", "--init-steps=dtGvp", fmt.Sprint("--scale=", *scale))
		side.SQL("CHECKPOINT")
	}
	timed("snapshot of "+db.SQL("SELECT pg_size_pretty(pg_database_size('app'))"), func() { u.Snapshot("bench", "copy") })
	for _, workload := range []string{"tpcb-like", "select-only"} {
		var tps [2]float64
		for n := range 2 * *rounds {
			side := (n + 1) / 2 % 2 // ABBA cancels a drift
			tps[side] += pgbench(b, sides[side], workload) / float64(*rounds)
		}
		ratio := tps[0] / tps[1]
		r.Rows = append(r.Rows, strings.Fields(fmt.Sprintf("%s %.0f %.0f %.2f", workload, tps[0], tps[1], ratio)))
		r.Goals = append(r.Goals, report.Goal{What: workload + " beside bare", Value: ratio, Limit: 0.95, AtLeast: true})
	}
	timed("restore, with the first backup", func() { u.Restore("copy") })
	timed("add a standby", func() {
		u.Do("ModifyDBInstance DBInstanceIdentifier=bench MultiAZ=true ApplyImmediately=true")
		u.Available("bench")
	})
	db.Timeout = time.Second
	db.Shell(rdslab.SignalEngine("STOP"))
	failover := timed("failover from a frozen engine, to the first commit", func() { db.Until("", "TRUNCATE pgbench_history") })
	r.More, r.Goals = []report.Table{times}, append(r.Goals, report.Goal{What: "failover, seconds", Value: failover, Limit: 30})
	require.NoError(b, r.Publish(*out))
}

func pgbench(b *testing.B, db rdslab.Endpoint, workload string) (tps float64) {
	text := db.Run("pgbench", "--no-vacuum", "--time=3", "--builtin="+workload, fmt.Sprint("--client=", clients))
	_, figure, _ := strings.Cut(text, "tps = ")
	_, err := fmt.Sscan(figure, &tps)
	require.NoError(b, err, text)
	return tps
}

// startBare runs PostgreSQL on the lab's host, with the configuration and the certificate of an instance.
func startBare(u *rdslab.User, like rdslab.Endpoint) rdslab.Endpoint {
	t, host := u.T, u.Lab.Hosts[0]
	dir, err := os.MkdirTemp("", "bare-") // the user postgres cannot enter a test's directory
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	files := map[string]string{
		"password": like.Password, "pg_ident.conf": "", "pg_hba.conf": "local all all trust\nhostssl all all all scram-sha-256\n",
	}
	for _, name := range []string{"postgresql.conf", "server.crt", "server.key"} {
		files[name] = strings.ReplaceAll(like.Shell("cat /run/rds/"+name), "/run/rds", dir)
	}
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	require.NoError(t, exec.Command("chown", "-R", "postgres", dir).Run())
	run := func(tool string, args ...string) {
		line := slices.Concat(host.Command(), []string{"runuser", "-u", "postgres", "--", rdslab.Tool(tool)}, args)
		cmd := exec.Command(line[0], line[1:]...)
		cmd.Dir = dir
		text, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", text)
	}
	run("initdb", "--username", like.User, "--pwfile=password", "--locale=C.UTF-8", "--data-checksums", "--no-sync", "db")
	run("pg_ctl", "start", "--pgdata", dir+"/db", "--log=log", "--options=--config-file="+dir+"/postgresql.conf")
	t.Cleanup(func() { run("pg_ctl", "stop", "--pgdata=db", "--mode=immediate") })
	run("createdb", "--host", dir, "--username", like.User, "app")
	like.Addr = host.Addr
	return like
}
