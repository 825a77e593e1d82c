//go:build linux

package ecs

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/internal/cloud"
)

var logLines = flag.Int("log-lines", 1_000_000, "lines that BenchmarkLogs writes and searches")

const logStreams = 4

// logRace does the same to a log group and to a plain file, in turns.
type logRace struct {
	*testing.B
	node   *cloud.Node
	file   *os.File
	random *rand.Rand
	start  int64
	lines  int
	page   *report.Report
}

// BenchmarkLogs writes and searches JSON access logs through the API, beside a file with fsync and grep.
func BenchmarkLogs(b *testing.B) {
	file, err := os.Create(filepath.Join(b.TempDir(), "access.log"))
	require.NoError(b, err)
	defer file.Close()
	result := &report.Report{Name: "logs", Columns: []string{"lines a second", "spinifex", "file", "ratio"}}
	r := &logRace{B: b, node: cloud.Start(b, cloud.Options{Binary: binary}), file: file, page: result,
		random: rand.New(rand.NewPCG(1, 2)), start: time.Now().Add(-48 * time.Hour).UnixMilli()}
	r.call("CreateLogGroup", api.CreateLogGroupRequest{LogGroupName: new("bench")})
	for i := range logStreams {
		r.call("CreateLogStream", api.CreateLogStreamRequest{LogGroupName: new("bench"), LogStreamName: new(fmt.Sprint(i))})
	}
	before := r.mebibytes(r.node.Dir)
	r.write(10, min(500, 1+*logLines/2000))
	r.write(5000, max(1, *logLines/5000-1))
	r.search("a rare word", "deadlock", "-F", "deadlock")
	r.search("either of two words", "?deadlock ?panic", "-E", "deadlock|panic")
	r.search("a regular expression", "%dead[a-z]+k%", "-E", "dead[a-z]+k")
	r.search("a JSON member", `{ $.error = "deadlock" }`, "-F", `"error":"deadlock"`)
	result.Setup = []string{
		"One node and one client. A write is a signed PutLogEvents, beside write and fsync; " +
			"a search is FilterLogEvents, beside grep with a warm cache.",
		fmt.Sprintf("%d lines take %d MiB in the file and %d MiB in the node's data directory.",
			r.lines, r.mebibytes(file.Name()), r.mebibytes(r.node.Dir)-before),
	}
	require.NoError(b, result.Publish(*out))
}

func (r *logRace) call(operation string, in any) (answer string, took time.Duration) {
	body, err := json.Marshal(in)
	require.NoError(r, err)
	began := time.Now()
	a := r.node.SendWith(map[string]string{"X-Amz-Target": "Logs_20140328." + operation},
		"logs", "POST", "/", "application/x-amz-json-1.1", string(body))
	require.Equal(r, 200, a.Status, a.Body)
	return a.Body, time.Since(began)
}

func (r *logRace) record(what string, lines int, ours, theirs time.Duration) {
	rate := func(d time.Duration) string { return fmt.Sprintf("%.0f", float64(lines)/d.Seconds()) }
	ratio := fmt.Sprintf("%.2f", report.Ratio(theirs, ours))
	r.page.Rows = append(r.page.Rows, []string{what, rate(ours), rate(theirs), ratio})
	r.page.Rate("lines/s "+what, float64(lines)/ours.Seconds())
}

func (r *logRace) line() string {
	failure := "none"
	if r.lines++; r.lines%20_000 == 1 {
		failure = "deadlock"
	}
	return fmt.Sprintf(`{"level":"info","method":"GET","path":"/api/orders/%d","client":"10.0.%d.%d","ms":%d,"request":"%016x","error":%q}`,
		r.random.IntN(100_000), r.random.IntN(4), r.random.IntN(256), r.random.IntN(300), r.random.Uint64(), failure)
}

func (r *logRace) write(size, batches int) {
	var ours, theirs time.Duration
	for i := range batches {
		in := api.PutLogEventsRequest{LogGroupName: new("bench"), LogStreamName: new(fmt.Sprint(i % logStreams))}
		var text strings.Builder
		for range size {
			line := r.line()
			in.LogEvents = append(in.LogEvents, api.InputLogEvent{Timestamp: new(r.start + int64(r.lines)), Message: &line})
			text.WriteString(line + "\n")
		}
		_, took := r.call("PutLogEvents", in)
		began := time.Now()
		_, err := r.file.WriteString(text.String())
		require.NoError(r, err)
		require.NoError(r, r.file.Sync())
		ours, theirs = ours+took, theirs+time.Since(began)
	}
	r.record(fmt.Sprintf("written in batches of %d", size), size*batches, ours, theirs)
}

func (r *logRace) search(what, pattern string, grep ...string) {
	var ours, theirs []time.Duration
	for range 5 {
		began, found := time.Now(), 0
		in := api.FilterLogEventsRequest{LogGroupName: new("bench"), FilterPattern: &pattern}
		for more := true; more; more = in.NextToken != nil {
			var page api.FilterLogEventsResponse
			answer, _ := r.call("FilterLogEvents", in)
			require.NoError(r, json.Unmarshal([]byte(answer), &page))
			found, in.NextToken = found+len(page.Events), page.NextToken
		}
		ours, began = append(ours, time.Since(began)), time.Now()
		command := exec.CommandContext(r.Context(), "grep", append(grep, r.file.Name())...)
		command.Env = []string{"LC_ALL=C"}
		lines, err := command.Output()
		theirs = append(theirs, time.Since(began))
		require.NoError(r, err)
		require.Equal(r, bytes.Count(lines, []byte("\n")), found, what)
	}
	r.record("searched for "+what, r.lines, report.Median(ours), report.Median(theirs))
}

func (r *logRace) mebibytes(path string) (size int64) {
	require.NoError(r, filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() { // the node deletes files meanwhile
			size += info.Size()
		}
		return nil
	}))
	return size >> 20
}
