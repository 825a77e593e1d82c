package elbv2

import (
	"crypto/rand"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

var (
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	rounds = flag.Int("rounds", 15, "rounds of one second for each side")
	binary string
)

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

const (
	rules         = 20 // requests match the last one
	connections   = 64
	registrations = 20
	preamble      = "global\n nbthread 1\n maxconn 400\ndefaults\n mode http\n timeout connect 10s\n timeout client 60s\n timeout server 60s\n"
)

// startHAProxy runs one in a guest until the benchmark ends.
func startHAProxy(b *testing.B, guest *elblab.Guest, config string) (procDir string) {
	file := filepath.Join(b.TempDir(), "haproxy.cfg")
	require.NoError(b, os.WriteFile(file, []byte(preamble+config), 0o600))
	cmd := exec.CommandContext(b.Context(), "nsenter", "--net="+guest.Path, "/usr/sbin/haproxy", "-db", "-f", file)
	cmd.Stderr = os.Stderr
	require.NoError(b, cmd.Start())
	b.Cleanup(func() { _ = cmd.Wait() })
	return fmt.Sprint("/proc/", cmd.Process.Pid)
}

// startBare starts an HAProxy that is configured as one would by hand.
func startBare(b *testing.B, lab *elblab.Lab, target string) *side {
	config := "frontend web\n bind :80\n option forwardfor\n http-request set-header X-Forwarded-Proto http\n" +
		" http-request set-header X-Forwarded-Port 80\n"
	for i := range rules {
		config += fmt.Sprintf(" use_backend app if { path_beg /service%d/ }\n", i+1)
	}
	guest := lab.Guest(0, lab.Open)
	procDir := startHAProxy(b, guest, config+"backend app\n server one "+target+":80\n")
	address := elblab.Try(lab.EC2.AllocateAddress(nil)).Must(b)
	elblab.Try(lab.EC2.AssociateAddress(&ec2.AssociateAddressInput{AllocationId: address.AllocationId,
		NetworkInterfaceId: &guest.Interface})).Must(b)
	return &side{name: "bare HAProxy", address: *address.PublicIp, procDirs: []string{procDir}}
}

// awaitStatus asks without a pause.
func awaitStatus(b *testing.B, url string, status int) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}
	for began := time.Now(); ; {
		response, err := client.Get(url)
		if err == nil && response.Body.Close() == nil && response.StatusCode == status {
			return
		}
		require.Less(b, time.Since(began), machinelab.Patience, "%s: %v %v", url, response, err)
	}
}

// side has the rounds of one contender.
type side struct {
	name, address string
	rates         []float64
	p99, cpu      []time.Duration
	procDirs      []string // of its processes
}

// procDirsOf finds the processes of a machine.
func procDirsOf(b *testing.B, machine string) []string {
	return slices.DeleteFunc(elblab.Try(filepath.Glob("/proc/[0-9]*")).Must(b), func(dir string) bool {
		group, _ := os.ReadFile(dir + "/cgroup")
		return !strings.Contains(string(group), machine)
	})
}

// used is the processor time of the side's main threads.
func (s *side) used() (sum time.Duration) {
	for _, dir := range s.procDirs {
		var ran time.Duration
		stat, _ := os.ReadFile(dir + "/schedstat") // a replaced worker may have gone
		_, _ = fmt.Sscan(string(stat), &ran)
		sum += ran
	}
	return sum
}

func (s *side) url() string { return fmt.Sprintf("http://%s/service%d/page", s.address, rules) }

var figures = regexp.MustCompile(`(?s)\s99%\s+(\d\S+s)\s+(\d+) requests.*Requests/sec:\s+(\S+)`)

// round fails if a request does.
func (s *side) round(b *testing.B) {
	before := s.used()
	text := string(elblab.Try(exec.Command("wrk", "-t1", fmt.Sprint("-c", connections), "-d1s", "--timeout", "10s",
		"--latency", s.url()).CombinedOutput()).Must(b))
	require.NotRegexp(b, "Socket errors|Non-2xx", text, s.name)
	m := figures.FindStringSubmatch(text)
	require.NotNil(b, m, text)
	s.p99 = append(s.p99, elblab.Try(time.ParseDuration(m[1])).Must(b))
	s.rates = append(s.rates, elblab.Try(strconv.ParseFloat(m[3], 64)).Must(b))
	s.cpu = append(s.cpu, (s.used()-before)/time.Duration(max(elblab.Try(strconv.Atoi(m[2])).Must(b), 1)))
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func (s *side) row() []string {
	cpu := "-"
	if s.procDirs != nil {
		cpu = report.Median(s.cpu).String()
	}
	return []string{s.name, fmt.Sprintf("%.0f", median(s.rates)), report.Median(s.p99).String(), cpu}
}

func BenchmarkLoadBalancer(b *testing.B) {
	lab := elblab.Start(b, machinelab.Options{Binary: binary})
	server := lab.Guest(0, lab.Behind)
	startHAProxy(b, server, "frontend page\n bind :80\n http-request return content-type text/plain string "+strings.Repeat("x", 1024)+"\n")
	target := &elbv2.TargetDescription{Id: &server.Address}
	web, group := lab.Balancer("web", "application"), lab.Group(elbv2.CreateTargetGroupInput{}, target)
	listener := lab.Listener(web, "HTTP", 80, elblab.Fixed("404", ""))
	for i := range rules {
		lab.Rule(listener, i+1, elblab.Forward(group), elblab.Path(fmt.Sprintf("/service%d/*", i+1)))
	}
	ours, bare := &side{name: "load balancer", address: web.Addresses[0]}, startBare(b, lab, server.Address)
	awaitStatus(b, ours.url(), http.StatusOK)
	awaitStatus(b, bare.url(), http.StatusOK)
	ours.procDirs = procDirsOf(b, web.Machines[0].Spec.Name)
	var ratios []float64
	for i, order := 0, []*side{ours, bare}; i < *rounds; i++ {
		slices.Reverse(order)
		order[0].round(b)
		order[1].round(b)
		ratios = append(ratios, ours.rates[i]/bare.rates[i])
	}
	changing := underChanges(b, lab, listener, ours.address)
	calls, served := register(b, lab, group, target, ours.url())
	page := report.Report{
		Name: "elbv2",
		Setup: []string{fmt.Sprintf("wrk with %d connections, %d path rules, responses of 1 KiB; "+
			"both proxies have one thread and a public address in the same subnet. "+
			"Medians of %d alternating rounds. No request failed.",
			connections, rules, *rounds)},
		Columns: []string{"", "requests/s", "p99", "proxy's CPU time a request"}, Rows: [][]string{ours.row(), bare.row(), changing.row()},
		More: []report.Table{{Title: "A new target", Columns: report.TimesColumns(), Rows: [][]string{
			report.TimesRow("RegisterTargets to the first request served", served, "the call alone", calls)}}},
		Goals: []report.Goal{{What: "requests/s over those of bare HAProxy", Value: median(ratios), Limit: 0.95, AtLeast: true}},
	}
	page.Rate("requests/s", median(ours.rates))
	page.Rate("requests/s while rules change", median(changing.rates))
	page.Time("RegisterTargets to the first request", report.Median(served))
	require.NoError(b, page.Publish(*out))
}

func underChanges(b *testing.B, lab *elblab.Lab, listener *string, address string) *side {
	var changer sync.WaitGroup
	var done atomic.Bool
	defer changer.Wait()
	defer done.Store(true)
	changer.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); !done.Load(); <-tick {
			_, err := lab.ELB.ModifyListener(&elbv2.ModifyListenerInput{ListenerArn: listener, DefaultActions: elblab.Fixed("404", rand.Text())})
			assert.NoError(b, err)
		}
	})
	s := &side{name: "load balancer, a rule changed every 200 ms", address: address}
	for range 5 {
		s.round(b)
	}
	return s
}

func register(b *testing.B, lab *elblab.Lab, group *string, target *elbv2.TargetDescription, url string) (calls, served []time.Duration) {
	elblab.Try(lab.ELB.ModifyTargetGroupAttributes(&elbv2.ModifyTargetGroupAttributesInput{TargetGroupArn: group,
		Attributes: []*elbv2.TargetGroupAttribute{{Key: new("deregistration_delay.timeout_seconds"), Value: new("0")}}})).Must(b)
	for range registrations {
		lab.Deregister(group, target)
		lab.AwaitHealth(group, "Target.NotRegistered", target)
		awaitStatus(b, url, http.StatusServiceUnavailable)
		began := time.Now()
		lab.Register(group, target)
		calls = append(calls, time.Since(began))
		awaitStatus(b, url, http.StatusOK)
		served = append(served, time.Since(began))
	}
	return calls, served
}
