package rds

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit/hostimage"
	"github.com/mulgadc/spinifex/providers/machine/image"
)

const (
	clients      = 8
	roundSeconds = 2
	// archiving is the example of PostgreSQL's manual, and a sync, since an instance's archive is synced too.
	archiving = `archive_mode = on
archive_command = 'test ! -f /archive/%f && cp %p /archive/%f && sync /archive/%f /archive'
`
)

// BenchmarkPgbench compares an instance with the same PostgreSQL in podman.
func BenchmarkPgbench(b *testing.B) {
	r := &report.Report{Name: "rds-pgbench", Columns: []string{"pgbench", "RDS, tps", "podman, tps", "ratio"}}
	r.Setup = []string{
		fmt.Sprintf("Scale %d, %d clients with TLS, %d alternating rounds of %d s. RDS: a db.t3.micro with "+
			"backups, by its public address. podman: the same programs, settings, certificate and limits of CPU "+
			"and memory, by a published port of its bridge network, with a volume for the data and one to which "+
			"archive_command copies the WAL.", *scale, clients, *rounds, roundSeconds),
	}
	u := rdslab.NewUser(b, rdslab.Start(b, machinelab.Options{Binary: binary}), "bench")
	db := u.Create("bench", "")
	peer := newPodman(b)
	sides := []rdslab.Endpoint{db, peer.startPostgres(db)}
	for _, side := range sides {
		fill(side)
	}
	// Neither side may still be archiving the tables when the first round starts.
	u.Snapshot("bench", "filled")
	machinelab.Await(b, func() (bool, string) {
		waiting := sides[1].SQL("SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'")
		return waiting == "0", waiting + " segments are not archived"
	})
	for _, workload := range []string{"select-only", "tpcb-like"} {
		var tps [2]float64
		for n := range 2 * *rounds {
			side := (n + 1) / 2 % 2 // ABBA cancels a drift
			tps[side] += pgbench(b, sides[side], workload) / float64(*rounds)
		}
		r.Rate(workload+", tps", tps[0])
		ratio := tps[0] / tps[1]
		r.Rows = append(r.Rows, strings.Fields(fmt.Sprintf("%s %.0f %.0f %.2f", workload, tps[0], tps[1], ratio)))
		r.Goals = append(r.Goals, report.Goal{What: workload + " beside podman", Value: ratio, Limit: 1, AtLeast: true})
	}
	require.Equal(b, "true", sides[1].SQL("SELECT archived_count > 0 AND failed_count = 0 FROM pg_stat_archiver"))
	require.NoError(b, r.Publish(*out))
}

func pgbench(b *testing.B, db rdslab.Endpoint, workload string) (tps float64) {
	text := db.Run("pgbench", "--no-vacuum", "--builtin="+workload,
		fmt.Sprint("--time=", roundSeconds), fmt.Sprint("--client=", clients))
	_, figure, _ := strings.Cut(text, "tps = ")
	_, err := fmt.Sscan(figure, &tps)
	require.NoError(b, err, text)
	return tps
}

// podman runs on a host of its own on the lab's network. Its bridge and firewall rules stay in that namespace.
type podman struct {
	b           *testing.B
	dir, cgroup string
}

const podmanHost, podmanAddr = "podman", "10.77.0.50"

func newPodman(b *testing.B) podman {
	p := podman{b: b, dir: b.TempDir(), cgroup: fmt.Sprint("/spinifex-bench-", os.Getpid())}
	for _, line := range []string{
		"netns add " + podmanHost,
		"link add podman-port master lan up type veth peer name eth0 netns " + podmanHost,
		"-n " + podmanHost + " address add " + podmanAddr + "/24 dev eth0",
		"-n " + podmanHost + " link set eth0 up",
		"-n " + podmanHost + " link set lo up",
	} {
		text, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput()
		require.NoError(b, err, "ip %s: %s", line, text)
	}
	b.Cleanup(func() {
		assert.NoError(b, exec.Command("ip", "link", "delete", "podman-port").Run())
		assert.NoError(b, exec.Command("ip", "netns", "delete", podmanHost).Run())
		_ = syscall.Unmount(filepath.Join(p.dir, "root", "overlay"), syscall.MNT_DETACH)
		groups, _ := filepath.Glob("/sys/fs/cgroup/*" + p.cgroup) // of version 1
		for _, group := range append(groups, "/sys/fs/cgroup"+p.cgroup) {
			_ = os.Remove(group + "/conmon")
			_ = os.Remove(group)
		}
	})
	return p
}

// run has a file as podman's output, because a detached container would hold a pipe open.
func (p podman) run(args ...string) {
	log, err := os.CreateTemp(p.dir, "log")
	require.NoError(p.b, err)
	defer log.Close()
	cmd := exec.Command("nsenter", slices.Concat([]string{
		"--net=/run/netns/" + podmanHost, "podman", "--root", filepath.Join(p.dir, "root"),
		"--network-config-dir", filepath.Join(p.dir, "networks"),
		"--runtime=runc", "--cgroup-manager=cgroupfs", "--events-backend=none",
	}, args)...)
	cmd.Stdout, cmd.Stderr = log, log
	err = cmd.Run()
	text, _ := os.ReadFile(log.Name())
	require.NoError(p.b, err, "podman %v: %s", args, text)
}

// startPostgres starts a container with the image, the configuration, the certificate and the limits of an instance.
func (p podman) startPostgres(like rdslab.Endpoint) rdslab.Endpoint {
	files := map[string]string{
		"password":      like.Password,
		"pg_ident.conf": "",
		"pg_hba.conf":   "local all all trust\nhostssl all all all scram-sha-256\n",
	}
	for _, name := range []string{"postgresql.conf", "server.crt", "server.key"} {
		files[name] = like.Shell("cat /run/rds/" + name)
	}
	// Only an instance has the library rdsutils, which guards the master user's rights.
	files["postgresql.conf"] = strings.Replace(files["postgresql.conf"], "rdsutils,", "", 1) + archiving
	config := p.b.TempDir()
	for name, text := range files {
		require.NoError(p.b, os.WriteFile(filepath.Join(config, name), []byte(text), 0o600))
	}
	built, err := hostimage.Build(p.b.Context(), rdslab.Release(catalog.Postgres).Packages())
	require.NoError(p.b, err)
	script := fmt.Sprintf(`PATH=%s:$PATH
initdb --username %[2]s --pwfile=/run/rds/password --locale=C.UTF-8 --data-checksums --no-sync /data/db
echo 'CREATE DATABASE app' | postgres --single -D /data/db postgres
exec postgres -D /data/db --config-file=/run/rds/postgresql.conf`, rdslab.Tool(""), like.User)
	limits := like.Machine().Spec.Resources
	p.b.Cleanup(func() { p.run("rm", "--force", "--ignore", "--time=0", "postgres") })
	p.run("run", "--detach", "--name=postgres", "--user=postgres", "--log-driver=k8s-file", "--cgroup-parent", p.cgroup,
		"--network=bridge", "--publish="+like.Port+":"+like.Port, "--ulimit=nofile=1024", "--ulimit=nproc=1024",
		fmt.Sprint("--cpus=", float64(limits.MilliCPU)/1000), fmt.Sprint("--memory=", limits.Memory),
		"--volume=data:/data:U", "--volume=archive:/archive:U", "--volume="+config+":/run/rds:U",
		"--rootfs", filepath.Join(built, image.FormatRootFS)+":O", "/bin/sh", "-ec", script)
	p.b.Cleanup(func() {
		if p.b.Failed() {
			logs, _ := filepath.Glob(p.dir + "/root/*-containers/*/userdata/ctr.log")
			for _, log := range logs {
				text, _ := os.ReadFile(log)
				p.b.Logf("%s", text)
			}
		}
	})
	like.Addr = podmanAddr
	like.Until("1", "SELECT 1")
	return like
}
