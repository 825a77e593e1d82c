//go:build linux

package images

import (
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/firstuse"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

var (
	binary string
	origin = flag.String("mirror", "", "the `URL` that has /debian and /debian-security")
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
)

const (
	// relayVariable has the mirror's URL in the copy of this program that relays to it.
	relayVariable = "BENCH_RELAY_TO"
	relayPort     = 3142
	// ticksPerSecond is the unit of /proc/PID/stat.
	ticksPerSecond = 100
)

func TestMain(m *testing.M) {
	if to := os.Getenv(relayVariable); to != "" {
		fmt.Fprintln(os.Stderr, "relay to the mirror:", relay(to))
		os.Exit(1)
	}
	ekslab.AddFlags()
	cloud.Main(m, &binary)
}

func BenchmarkFirstUse(b *testing.B) {
	require.NotEmpty(b, *origin, "-mirror")
	startRelay(b)
	r := &report.Report{
		Name: "images", Columns: []string{"first", "CPU seconds", "seconds"},
		Setup: []string{
			"One node without images creates the resources one after the other. CPU time is that of the node, its " +
				"builds and its machines. The database is the default PostgreSQL. Kubernetes is on the node already.",
		},
	}
	lab := ekslab.Start(b, machinelab.Options{Binary: binary, BuildImages: true, Env: []string{
		fmt.Sprintf("SPINIFEX_MACHINES_DEBIAN_MIRROR=http://%s:%d/debian", machinelab.Router, relayPort),
		"no_proxy=" + machinelab.Router,
	}})
	firstuse.Run(b, lab, func(resource string, create func()) {
		began, before := time.Now(), cpuSeconds(b, binary)
		create()
		used := cpuSeconds(b, binary) - before
		r.Cost("CPU seconds for the first "+resource, used)
		b.Logf("%s: %.1f CPU seconds", resource, used)
		r.Rows = append(r.Rows, []string{
			resource, fmt.Sprintf("%.1f", used), fmt.Sprintf("%.1f", time.Since(began).Seconds()),
		})
	})
	require.NoError(b, r.Publish(*out))
}

// startRelay makes the mirror reachable from the lab. The relay listens in the lab's network namespace and runs in that
// of "go test".
func startRelay(b *testing.B) {
	listener := elblab.Try(net.ListenTCP("tcp", &net.TCPAddr{Port: relayPort})).Must(b)
	defer listener.Close()
	socket := elblab.Try(listener.File()).Must(b)
	defer socket.Close()
	self := elblab.Try(os.Executable()).Must(b)
	cmd := exec.Command("nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", os.Getppid()), self)
	cmd.Env = append(os.Environ(), relayVariable+"="+*origin)
	cmd.ExtraFiles, cmd.Stderr = []*os.File{socket}, os.Stderr
	// The relay exits when this pipe closes. Pdeathsig would kill it with the thread that started it, and the lab
	// discards threads that have entered other namespaces.
	input := elblab.Try(cmd.StdinPipe()).Must(b)
	require.NoError(b, cmd.Start())
	b.Cleanup(func() {
		_ = input.Close()
		_ = cmd.Wait()
	})
}

func relay(to string) error {
	target, err := url.Parse(to)
	if err != nil {
		return err
	}
	listener, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	return http.Serve(listener, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
}

// cpuSeconds adds up the processes that run a program, which are the node and its machines' shims, and all their
// descendants, running or exited.
func cpuSeconds(b *testing.B, program string) float64 {
	wanted := elblab.Try(os.Stat(program)).Must(b)
	parents, ticks, roots := map[string]string{}, map[string]int{}, map[string]bool{}
	for _, dir := range elblab.Try(filepath.Glob("/proc/[0-9]*")).Must(b) {
		stat, err := os.ReadFile(dir + "/stat")
		if err != nil {
			continue // it has exited
		}
		pid := filepath.Base(dir)
		fields := strings.Fields(string(stat[strings.LastIndex(string(stat), ")")+1:]))
		parents[pid] = fields[1]
		for _, field := range fields[11:15] { // user and system time, including exited children
			ticks[pid] += elblab.Try(strconv.Atoi(field)).Must(b)
		}
		exe, err := os.Stat(dir + "/exe")
		roots[pid] = err == nil && os.SameFile(exe, wanted)
	}
	sum := 0
	for pid, used := range ticks {
		for pid != "" && !roots[pid] {
			pid = parents[pid]
		}
		if pid != "" {
			sum += used
		}
	}
	return float64(sum) / ticksPerSecond
}
