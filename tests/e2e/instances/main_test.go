package instances

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/metricslab"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

var (
	binary  string
	apart   = flag.Bool("apart", false, "run each role as a process of its own")
	debian  = flag.String("debian", "", "run the first session on this Debian image `file`, with apt-get")
	plugins = flag.String("terraform", "", "run Terraform with the AWS provider in this `directory`, and record its calls")
)

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// TestInstances shares one cloud among its subtests, each with an account of its own.
func TestInstances(t *testing.T) {
	lab := machinelab.Start(t, machinelab.Options{Binary: binary, Apart: *apart,
		Env: []string{"SPINIFEX_QUOTA_MODE=enforce", "SPINIFEX_MACHINES_STOP_TIMEOUT=30s", metricslab.Fast}})
	node := lab.Nodes[0]
	serveInternet(t)
	image := importImage(t, node, tinyimage.Archive(t), "tiny")
	t.Cleanup(func() {
		if !t.Failed() {
			machinelab.NoGarbage(t, node)
		}
	})
	for name, test := range map[string]func(*user){
		"FirstSession": firstSession, "Waiters": waiters, "Roles": roles, "Policies": policies, "Quota": quota,
		"Terraform": terraform, "Shell": shell, "Forwarding": forwarding, "Placement": placement,
		"Metrics": cloudWatchMetrics,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := &user{t: t, node: node.As(t, node.CreateAccount(name)), image: image, host: lab.Hosts[0].Name}
			u.await("<isDefault>true", "ec2 DescribeVpcs")
			test(u)
		})
	}
}

func importImage(t *testing.T, node *cloud.Node, file, name string) string {
	r := node.Spinifex("images", "import", file, "--name", name)
	require.Zero(t, r.Status, r.Stderr)
	return strings.TrimSpace(r.Stdout)
}

const packageIndex = "Package: hello-cloud\nVersion: 1\nArchitecture: all\nFilename: hello.deb\nSize: 1\n"

// serveInternet is all that guests find outside: mirror.test, an apt repository on the test's own address.
func serveInternet(t *testing.T) {
	web, err := net.Listen("tcp", machinelab.Router+":80")
	require.NoError(t, err)
	mux := http.NewServeMux()
	mux.HandleFunc("/Packages", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, packageIndex) })
	go func() { _ = http.Serve(web, mux) }()
	names, err := net.ListenPacket("udp", machinelab.Router+":53")
	require.NoError(t, err)
	mirror, err := dns.NewRR("mirror.test. 60 A " + machinelab.Router)
	require.NoError(t, err)
	go func() {
		_ = dns.ActivateAndServe(nil, names, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
			reply := new(dns.Msg).SetReply(q)
			reply.RecursionAvailable = true
			if q.Question[0].Name == mirror.Header().Name && q.Question[0].Qtype == dns.TypeA {
				reply.Answer = []dns.RR{mirror}
			}
			_ = w.WriteMsg(reply)
		}))
	}()
	t.Cleanup(func() { _, _ = web.Close(), names.Close() })
}
