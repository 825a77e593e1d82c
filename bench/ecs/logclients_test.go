//go:build linux

package ecs

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/internal/cloud"
)

var (
	logRounds    = flag.Int("log-rounds", 5, "rounds of BenchmarkLogClients")
	logRoundTime = flag.Duration("log-round-time", 3*time.Second, "length of a round of BenchmarkLogClients")
)

const (
	logClients    = 16
	linesPerBatch = 10
)

// BenchmarkLogClients sends small batches from many clients, each to its own stream of one group, as the containers
// of a service do.
func BenchmarkLogClients(b *testing.B) {
	server := newLogSide(b, cloud.StartCurrent(b, cloud.Options{}))
	for range *logRounds {
		server.round()
	}
	server.verify()
	cpu := server.cpu / time.Duration(server.totalCalls())
	result := report.Report{
		Name: "log-clients",
		Setup: []string{fmt.Sprintf(
			"One node. %d clients send signed PutLogEvents of %d JSON access log lines, each to its own stream of one "+
				"group, in %d rounds of %s. Afterwards every line is read back.",
			logClients, linesPerBatch, *logRounds, *logRoundTime)},
		Columns: []string{"lines a second", "server CPU for a call"},
		Rows:    [][]string{{fmt.Sprintf("%.0f", server.rate()), cpu.Round(time.Microsecond).String()}},
	}
	result.Rate("lines/s", server.rate())
	result.Time("CPU for a call", cpu)
	require.NoError(b, result.Publish(*out))
}

// logSide is one server with the totals of its rounds.
type logSide struct {
	b      *testing.B
	node   *cloud.Node
	client *http.Client
	signer *v4.Signer
	url    string

	calls        [logClients]int
	elapsed, cpu time.Duration
}

func newLogSide(b *testing.B, node *cloud.Node) *logSide {
	s := &logSide{
		b: b, node: node, url: node.Endpoint(), signer: v4.NewSigner(node.Session().Config.Credentials),
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: logClients}},
	}
	b.Cleanup(s.client.CloseIdleConnections)
	s.mustCall("CreateLogGroup", `{"logGroupName":"bench"}`)
	for stream := range logClients {
		s.mustCall("CreateLogStream", fmt.Sprintf(`{"logGroupName":"bench","logStreamName":"%d"}`, stream))
	}
	return s
}

func (s *logSide) call(ctx context.Context, operation string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, nil)
	if err != nil {
		return nil, err
	}
	request.ContentLength = int64(len(body))
	request.Header.Set("Content-Type", "application/x-amz-json-1.1")
	request.Header.Set("X-Amz-Target", "Logs_20140328."+operation)
	if _, err := s.signer.Sign(request, bytes.NewReader(body), "logs", "us-east-1", time.Now()); err != nil {
		return nil, err
	}
	request.Body = io.NopCloser(bytes.NewReader(body)) // so that headers and body go in one packet
	response, err := s.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", operation, response.Status, text)
	}
	return text, err
}

func (s *logSide) mustCall(operation, body string) []byte {
	response, err := s.call(s.b.Context(), operation, []byte(body))
	require.NoError(s.b, err)
	return response
}

func (s *logSide) round() {
	cpu := s.node.Usage().CPU
	began := time.Now()
	clients, ctx := errgroup.WithContext(s.b.Context())
	for stream := range logClients {
		clients.Go(func() error {
			for time.Since(began) < *logRoundTime {
				if _, err := s.call(ctx, "PutLogEvents", logBatch(stream)); err != nil {
					return err
				}
				s.calls[stream]++
			}
			return nil
		})
	}
	require.NoError(s.b, clients.Wait())
	s.elapsed += time.Since(began)
	s.cpu += s.node.Usage().CPU - cpu
}

// logBatch returns the body of a PutLogEvents.
func logBatch(stream int) []byte {
	const event = `{"timestamp":%d,"message":"{\"level\":\"info\",\"method\":\"GET\",\"path\":\"/api/orders/%d\",` +
		`\"client\":\"10.0.%d.%d\",\"ms\":%d,\"request\":\"%016x\",\"error\":\"none\"}"},`
	body := fmt.Appendf(make([]byte, 0, 2<<10), `{"logGroupName":"bench","logStreamName":"%d","logEvents":[`, stream)
	now := time.Now().UnixMilli()
	for range linesPerBatch {
		body = fmt.Appendf(body, event, now, rand.N(100_000), rand.N(4), rand.N(256), rand.N(300), rand.Uint64())
	}
	return append(bytes.TrimSuffix(body, []byte(",")), "]}"...)
}

// verify checks that each stream has as many lines as were acknowledged.
func (s *logSide) verify() {
	for stream, calls := range s.calls {
		in := api.GetLogEventsRequest{
			LogGroupName: new("bench"), LogStreamName: new(fmt.Sprint(stream)), StartFromHead: new(true),
		}
		lines := 0
		for more := true; more; {
			body, err := json.Marshal(in)
			require.NoError(s.b, err)
			var page api.GetLogEventsResponse
			require.NoError(s.b, json.Unmarshal(s.mustCall("GetLogEvents", string(body)), &page))
			lines += len(page.Events)
			in.NextToken = page.NextForwardToken
			more = len(page.Events) > 0
		}
		require.Equal(s.b, calls*linesPerBatch, lines)
	}
}

func (s *logSide) totalCalls() (total int) {
	for _, calls := range s.calls {
		total += calls
	}
	return total
}

func (s *logSide) rate() float64 { return float64(s.totalCalls()*linesPerBatch) / s.elapsed.Seconds() }
