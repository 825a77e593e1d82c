package dns

import (
	"cmp"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var out = flag.String("out", "", "directory to keep the result in; empty keeps nothing")

const (
	zoneName = "bench.example."
	records  = 1000
	rounds   = 5
	// roundTime in seconds.
	roundTime = 1
	// wantedShare of nsd's answers per second.
	wantedShare = 0.5
)

// figures are what one round of dnsperf reports.
type figures struct {
	rate, latency float64 // answers per second; mean seconds
	lost          int
	answers       float64
	cpu           time.Duration // of the server, for one answer
}

func BenchmarkAnswersAgainstNSD(b *testing.B) {
	ours, file := cloud.StartCurrent(b, cloud.Options{}), zoneFile(b, zoneName, records)
	importZone(b, ours, zoneName, file)
	nsdAddr, knotAddr := cloud.FreeAddr(b), cloud.FreeAddr(b)
	servers := map[string]*process.Process{
		ours.DNS: ours.Process(),
		nsdAddr:  cloud.StartNSD(b, nsdAddr, runtime.NumCPU(), fmt.Sprintf("zone:\n  name: %s\n  zonefile: %q\n", zoneName, file)),
		knotAddr: cloud.StartKnot(b, knotAddr, zoneName, file),
	}
	queries, measured := queryFile(b), map[string][]figures{}
	for range rounds {
		for addr, server := range servers {
			waitAnswer(b, addr, hostName(records-1, zoneName), address(records-1))
			before := cpuTime(b, server.PID())
			round := dnsperf(b, addr, queries)
			round.cpu = (cpuTime(b, server.PID()) - before) / time.Duration(round.answers)
			measured[addr] = append(measured[addr], round)
		}
	}
	mine, peer, knot := median(measured[ours.DNS]), median(measured[nsdAddr]), median(measured[knotAddr])
	b.ReportMetric(mine.rate, "answers/s")
	b.ReportMetric(mine.rate/peer.rate, "of-nsd")
	page := report.Report{
		Name: "dns",
		Setup: []string{
			fmt.Sprintf("%d A records in one zone, %d rounds of %d s each in turn, medians", records, rounds, roundTime),
			"dnsperf -c 8 -T 1 -q 200 on the same machine, UDP over loopback",
			"spinifex up with everything that a one-node cloud runs; nsd and Knot of Debian, one worker per CPU, no rate limit",
		},
		Columns: []string{"server", "answers/s", "CPU an answer", "mean latency", "lost"},
		Rows: [][]string{
			row("spinifex", mine),
			row("nsd", peer),
			row("knot", knot),
		},
		Goals: []report.Goal{
			{What: "answers per second of nsd's", Value: mine.rate / peer.rate, Limit: wantedShare, AtLeast: true},
			{What: "answers per second of Knot's", Value: mine.rate / knot.rate, Limit: wantedShare, AtLeast: true},
		},
	}
	page.Rate("answers/s", mine.rate)
	page.Time("CPU for an answer", mine.cpu)
	require.NoError(b, page.Publish(*out))
}

func row(name string, f figures) []string {
	latency := time.Duration(f.latency * float64(time.Second))
	return []string{name, fmt.Sprintf("%.0f", f.rate), f.cpu.String(), latency.Round(time.Microsecond).String(), strconv.Itoa(f.lost)}
}

func median(all []figures) figures {
	slices.SortFunc(all, func(a, b figures) int { return cmp.Compare(a.rate, b.rate) })
	return all[len(all)/2]
}

func hostName(i int, zone string) string { return fmt.Sprintf("h%d.%s", i, zone) }

func address(i int) string { return fmt.Sprintf("10.0.%d.%d", i/250, i%250+1) }

// zoneFile writes a zone with so many hosts, which all servers load.
func zoneFile(b *testing.B, name string, hosts int) string {
	b.Helper()
	text := fmt.Appendf(nil, "$ORIGIN %s\n$TTL 300\n@ SOA h0 admin 1 7200 900 1209600 300\n@ NS h0\n", name)
	for i := range hosts {
		text = fmt.Appendf(text, "%s A %s\n", hostName(i, name), address(i))
	}
	file := filepath.Join(b.TempDir(), "zone")
	require.NoError(b, os.WriteFile(file, text, 0o600))
	return file
}

// importZone makes a hosted zone of a file and returns its id.
func importZone(b *testing.B, node *cloud.Node, name, file string) *string {
	b.Helper()
	zone, err := route53.New(node.Session()).CreateHostedZoneWithContext(b.Context(),
		&route53.CreateHostedZoneInput{Name: &name, CallerReference: &name})
	require.NoError(b, err)
	imported := node.Spinifex("dns", "import", node.Account, name, file)
	require.Zero(b, imported.Status, imported.Stderr)
	return zone.HostedZone.Id
}

// waitAnswer waits until a server answers a name with an address.
func waitAnswer(b *testing.B, addr, name, want string) {
	b.Helper()
	query := new(dns.Msg).SetQuestion(name, dns.TypeA)
	client := &dns.Client{Timeout: time.Second}
	testkit.Eventually(b, 20*time.Second, func() (bool, string) {
		answer, _, err := client.ExchangeContext(b.Context(), query, addr)
		if err != nil {
			return false, err.Error()
		}
		ok := answer.Authoritative && len(answer.Answer) == 1 && strings.HasSuffix(answer.Answer[0].String(), want)
		return ok, answer.String()
	})
}

// queryFile asks for every name, in an order that is neither the zone's nor random.
func queryFile(b *testing.B) string {
	b.Helper()
	var text strings.Builder
	for i := range records {
		fmt.Fprintf(&text, "%s A\n", hostName(i*389%records, zoneName))
	}
	file := filepath.Join(b.TempDir(), "queries")
	require.NoError(b, os.WriteFile(file, []byte(text.String()), 0o600))
	return file
}

var (
	rateLine    = regexp.MustCompile(`Queries per second:\s+([0-9.]+)`)
	latencyLine = regexp.MustCompile(`Average Latency \(s\):\s+([0-9.]+)`)
	lostLine    = regexp.MustCompile(`Queries lost:\s+(\d+)`)
	answersLine = regexp.MustCompile(`Queries completed:\s+(\d+)`)
	codesLine   = regexp.MustCompile(`Response codes:\s+(.*)`)
)

// dnsperf runs one round and refuses one in which a server answered anything but NOERROR.
func dnsperf(b *testing.B, addr, queries string) figures {
	b.Helper()
	host, port, err := net.SplitHostPort(addr)
	require.NoError(b, err)
	cmd := exec.CommandContext(b.Context(), "dnsperf",
		"-s", host, "-p", port, "-d", queries, "-c", "8", "-T", "1", "-q", "200", "-l", strconv.Itoa(roundTime))
	text, err := cmd.CombinedOutput()
	require.NoError(b, err, "%s", text)
	codes := field(b, text, codesLine)
	require.Regexp(b, `^NOERROR \d+ \(100\.00%\)$`, codes)
	lost, err := strconv.Atoi(field(b, text, lostLine))
	require.NoError(b, err)
	return figures{rate: number(b, text, rateLine), latency: number(b, text, latencyLine), lost: lost, answers: number(b, text, answersLine)}
}

func number(b *testing.B, text []byte, line *regexp.Regexp) float64 {
	b.Helper()
	n, err := strconv.ParseFloat(field(b, text, line), 64)
	require.NoError(b, err)
	return n
}

func field(b *testing.B, text []byte, line *regexp.Regexp) string {
	b.Helper()
	m := line.FindSubmatch(text)
	require.NotNil(b, m, "%s in %s", line, text)
	return strings.TrimSpace(string(m[1]))
}
