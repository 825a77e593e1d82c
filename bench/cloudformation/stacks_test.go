package cloudformation

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/session"
	cfn "github.com/aws/aws-sdk-go/service/cloudformation"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	rounds = flag.Int("rounds", 3, "rounds of each kind of resource")
)

const (
	resources    = 500
	pollInterval = 10 * time.Millisecond
	// wanted is the longest time for a stack, as a multiple of the direct calls'.
	wanted = 1.5
)

func TestMain(m *testing.M) { testkit.Main(m) }

// kind is a type of resource, with its declaration in a template and the equivalent call.
type kind struct {
	name, declaration string
	creator           func(*session.Session) func(name string) error
}

func errOf[T any](_ T, err error) error { return err }

func kinds() []kind {
	const parameter = `{"Type":"AWS::SSM::Parameter","Properties":{"Type":"String","Value":"v"}}`
	return []kind{
		{"queues", `{"Type":"AWS::SQS::Queue"}`, func(s *session.Session) func(string) error {
			c := sqs.New(s)
			return func(name string) error { return errOf(c.CreateQueue(&sqs.CreateQueueInput{QueueName: &name})) }
		}},
		{"parameters", parameter, func(s *session.Session) func(string) error {
			c := ssm.New(s)
			return func(name string) error {
				return errOf(c.PutParameter(&ssm.PutParameterInput{Name: &name, Type: new("String"), Value: new("v")}))
			}
		}},
		{"topics", `{"Type":"AWS::SNS::Topic"}`, func(s *session.Session) func(string) error {
			c := sns.New(s)
			return func(name string) error { return errOf(c.CreateTopic(&sns.CreateTopicInput{Name: &name})) }
		}},
	}
}

// server is a cloud, with connections that stay open between measurements.
type server struct {
	node     *cloud.Node
	http     *http.Client
	session  *session.Session
	profiler string
	names    int
}

// startServer starts a new cloud. Each round has its own, so that the background work for earlier rounds' resources
// does not dilute the ratio.
func startServer(b *testing.B, binary string) *server {
	env, profiler := profilerSettings(b)
	node := cloud.Start(b, cloud.Options{Binary: binary, Env: append(env, "SPINIFEX_LOG_LEVEL=info")})
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: resources}}
	account := node.Session().Copy(&aws.Config{HTTPClient: client})
	return &server{node: node, http: client, session: account, profiler: profiler}
}

func (s *server) newName() string {
	s.names++
	return fmt.Sprint("bench", s.names)
}

// method is one way to create the resources, with its measurements.
type method struct {
	name       string
	create     func(s *session.Session, name string)
	times, cpu []time.Duration
}

// round measures each method once, starting with another one in each round. The first and the last method also warm
// the cloud and the connections up.
func (s *server) round(number int, methods []*method) {
	methods[0].create(s.session, s.newName())
	methods[len(methods)-1].create(s.session, s.newName())
	for i := range methods {
		m := methods[(number+i)%len(methods)]
		before := s.node.Usage().CPU
		start := time.Now()
		m.create(s.session, s.newName())
		m.times = append(m.times, time.Since(start))
		m.cpu = append(m.cpu, s.node.Usage().CPU-before)
	}
}

func (k kind) direct(b *testing.B, clients int) *method {
	return &method{name: fmt.Sprint(clients, " clients"), create: func(s *session.Session, name string) {
		create := k.creator(s)
		var calls errgroup.Group
		calls.SetLimit(clients)
		for i := range resources {
			calls.Go(func() error { return create(fmt.Sprint(name, "-R", i)) })
		}
		require.NoError(b, calls.Wait())
	}}
}

func (k kind) stack(b *testing.B) *method {
	var declarations []string
	for i := range resources {
		declarations = append(declarations, fmt.Sprintf(`"R%d":%s`, i, k.declaration))
	}
	body := `{"Resources":{` + strings.Join(declarations, ",") + `}}`
	return &method{name: "a stack", create: func(s *session.Session, name string) {
		c := cfn.New(s)
		created, err := c.CreateStack(&cfn.CreateStackInput{StackName: &name, TemplateBody: &body})
		require.NoError(b, err)
		status := cfn.StackStatusCreateInProgress
		for start := time.Now(); status == cfn.StackStatusCreateInProgress && time.Since(start) < 5*time.Minute; {
			<-time.After(pollInterval)
			described, err := c.DescribeStacks(&cfn.DescribeStacksInput{StackName: created.StackId})
			require.NoError(b, err)
			status = *described.Stacks[0].StackStatus
		}
		require.Equal(b, cfn.StackStatusCreateComplete, status)
	}}
}

func BenchmarkLargeStacks(b *testing.B) {
	page := report.Report{
		Name: "cloudformation",
		Setup: []string{
			fmt.Sprintf("%d resources in one account; medians of %d rounds, each on a new, warmed-up one-node cloud",
				resources, *rounds),
			fmt.Sprintf("a stack: from CreateStack to CREATE_COMPLETE, polled every %s; generated names", pollInterval),
			"clients: one call of the Go SDK for each resource, on open connections, from the same machine",
		},
		Columns: []string{"resources", "created by", "time", "server CPU"},
	}
	binary, err := process.BuildSpinifex(b.Context(), b.TempDir(), false, nil)
	require.NoError(b, err)
	median := func(times []time.Duration) string { return report.Median(times).Round(time.Millisecond).String() }
	for _, k := range kinds() {
		methods := []*method{k.stack(b), k.direct(b, 32), k.direct(b, 64), k.direct(b, 128), k.direct(b, 256)}
		for number := range *rounds {
			s := startServer(b, binary)
			s.round(number, methods)
			if s.profiler != "" && number == 0 {
				s.profile(b, k)
			}
			s.http.CloseIdleConnections()
			s.node.Stop()
		}
		for _, m := range methods {
			page.Rows = append(page.Rows, []string{k.name, m.name, median(m.times), median(m.cpu)})
			page.Time(k.name+" by "+m.name, report.Median(m.times))
		}
		best := slices.MinFunc(methods[1:], func(x, y *method) int {
			return cmp.Compare(report.Median(x.times), report.Median(y.times))
		})
		page.Goals = append(page.Goals, report.Goal{
			What:  fmt.Sprintf("time for a stack of %s, of the fastest direct calls' (%s)", k.name, best.name),
			Value: report.Ratio(report.Median(methods[0].times), report.Median(best.times)),
			Limit: wanted,
		})
	}
	require.NoError(b, page.Publish(*out))
}
