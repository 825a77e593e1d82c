package writes

import (
	"context"
	"encoding/xml"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	rounds = flag.Int("rounds", 5, "rounds of each workload")
)

const (
	clients   = 32
	roundTime = 1500 * time.Millisecond
	// cycle is the number of writes after which a client's resources are as they were. It keeps records the same size
	// on a fast server and a slow one.
	cycle = 10
)

func TestMain(m *testing.M) { testkit.Main(m) }

// workload is a kind of write. step counts a client's writes from 0 to cycle-1.
type workload struct {
	name  string
	write func(ctx context.Context, c *client, step int) error
}

func writeParameter(ctx context.Context, c *client, step int) error {
	name := fmt.Sprintf(`"Name":"/bench/%d"`, c.id)
	if step == cycle-1 {
		return c.ssm(ctx, "DeleteParameter", "{"+name+"}")
	}
	value := strings.Repeat(fmt.Sprint(step), 100)
	return c.ssm(ctx, "PutParameter", `{`+name+`,"Type":"String","Overwrite":true,"Value":"`+value+`"}`)
}

func writeRule(ctx context.Context, c *client, step int) error {
	action := "AuthorizeSecurityGroupIngress"
	if step >= cycle/2 {
		action = "RevokeSecurityGroupIngress"
	}
	port := 1000 + step%(cycle/2)
	input := fmt.Sprintf("GroupId=%s&IpProtocol=tcp&FromPort=%d&ToPort=%[2]d&CidrIp=10.0.0.0%%2F8", c.group, port)
	_, err := c.ec2(ctx, action, input)
	return err
}

// server is a cloud with its clients.
type server struct {
	node    *cloud.Node
	clients []*client
}

func newServer(b *testing.B, node *cloud.Node) *server {
	s := &server{node: node}
	signer := v4.NewSigner(node.Session().Config.Credentials)
	var created struct {
		VPC   string `xml:"vpc>vpcId"`
		Group string `xml:"groupId"`
	}
	create := func(c *client, action, input string) {
		response, err := c.ec2(b.Context(), action, input)
		require.NoError(b, err)
		require.NoError(b, xml.Unmarshal(response, &created))
	}
	for id := range clients {
		connection := &http.Client{Transport: &http.Transport{}}
		c := &client{id: id, endpoint: node.Endpoint(), signer: signer, http: connection}
		b.Cleanup(c.http.CloseIdleConnections)
		if id == 0 {
			create(c, "CreateVpc", "CidrBlock=10.1.0.0%2F16")
		}
		create(c, "CreateSecurityGroup", fmt.Sprintf("VpcId=%s&GroupName=g%d&GroupDescription=bench", created.VPC, id))
		c.group = created.Group
		s.clients = append(s.clients, c)
	}
	return s
}

// result is what the clients of one server saw of one workload.
type result struct {
	steps     [clients]int
	latencies []time.Duration
	elapsed   time.Duration
	cpu       time.Duration // of the server
}

func (r *result) rate() float64 { return float64(len(r.latencies)) / r.elapsed.Seconds() }

// round lets all clients write for roundTime, and waits for their last responses.
func (s *server) round(b *testing.B, w workload, r *result) {
	before := s.node.Usage()
	start := time.Now()
	var latencies [clients][]time.Duration
	var all sync.WaitGroup
	for i, c := range s.clients {
		all.Go(func() {
			for sent := time.Now(); sent.Sub(start) < roundTime; sent = time.Now() {
				if err := w.write(b.Context(), c, r.steps[i]%cycle); err != nil {
					b.Error(err)
					return
				}
				r.steps[i]++
				latencies[i] = append(latencies[i], time.Since(sent))
			}
		})
	}
	all.Wait()
	require.False(b, b.Failed())
	r.elapsed += time.Since(start)
	r.latencies = append(r.latencies, slices.Concat(latencies[:]...)...)
	r.cpu += s.node.Usage().CPU - before.CPU
}

func BenchmarkConcurrentWrites(b *testing.B) {
	page := report.Report{
		Name: "concurrent writes",
		Setup: []string{
			fmt.Sprintf("%d clients in one account, %d rounds of %s; a one-node cloud that syncs every write",
				clients, *rounds, roundTime),
			"parameters: each client puts nine values of 100 bytes into its parameter, deletes it, and repeats",
			"security group rules: each client adds five rules to its group one by one, revokes them, and repeats",
		},
		Columns: []string{"writes", "writes/s", "p50", "p99", "server CPU per write"},
	}
	s := newServer(b, cloud.StartCurrent(b, cloud.Options{}))
	micros := func(d time.Duration) string { return d.Round(time.Microsecond).String() }
	for _, w := range []workload{{"parameters", writeParameter}, {"security group rules", writeRule}} {
		var r result
		for range *rounds {
			s.round(b, w, &r)
		}
		cpu := r.cpu / time.Duration(len(r.latencies))
		page.Rows = append(page.Rows, []string{
			w.name, fmt.Sprintf("%.0f", r.rate()), micros(report.Median(r.latencies)),
			micros(report.Quantile(r.latencies, 0.99)), micros(cpu),
		})
		page.Rate(w.name+", writes/s", r.rate())
		page.Time(w.name+", CPU for a write", cpu)
	}
	require.NoError(b, page.Publish(*out))
}
