package ochre

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

var (
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	source = flag.String("model", "HuggingFaceTB/SmolLM2-135M-Instruct", "a name at Hugging Face, or a path")
	period = flag.Duration("period", 30*time.Second, "how long each of the two figures is measured")
)

const (
	model  = "bench.model"
	prompt = "Tell me a long story."
	// length is that of the answers whose rate is measured. Short ones let the ways take turns often.
	length = 6
)

// way is one way to the engine.
type way struct {
	name, url string
	// body has a verb for the number of tokens; token marks one in the answer.
	body   string
	token  *regexp.Regexp
	client *http.Client
	signer *v4.Signer
}

// ask returns when the first and the last token arrived. Signing is the client's work and is not timed.
func (w way) ask(b *testing.B, tokens int) timing {
	body := strings.NewReader(fmt.Sprintf(w.body, tokens))
	req, err := http.NewRequestWithContext(b.Context(), http.MethodPost, w.url, body)
	require.NoError(b, err)
	if w.signer != nil {
		_, err = w.signer.Sign(req, body, "bedrock", "us-east-1", time.Now())
		require.NoError(b, err)
	}
	began := time.Now()
	resp, err := w.client.Do(req)
	require.NoError(b, err)
	defer resp.Body.Close()
	t := timeTokens(io.Discard, resp.Body, w.token, began)
	require.Equal(b, tokens, t.tokens, "%s: %s", w.name, resp.Status)
	return t
}

// serve starts the model and returns the ways to it, the direct one first, and its tap.
func serve(b *testing.B) ([]way, <-chan timing) {
	program, err := process.BuildSpinifex(b.Context(), b.TempDir(), false, nil)
	require.NoError(b, err)
	run := func(name string, args ...string) {
		output, err := exec.CommandContext(b.Context(), name, args...).CombinedOutput()
		require.NoError(b, err, "%s", output)
	}
	run("../../scripts/engine-install", filepath.Dir(program))
	n := cloud.Start(b, cloud.Options{Binary: program, Env: []string{"SPINIFEX_OCHRE_THREADS=1", "SPINIFEX_LOG_LEVEL=info"}})
	run(program, "--config", n.ConfigFile(), "models", "add", *source, "--id", model)

	signer := v4.NewSigner(n.Session().Config.Credentials)
	signer.DisableRequestBodyOverwrite = true
	converse := way{
		name: "ConverseStream", url: n.Endpoint() + "/model/" + model + "/converse-stream", client: &http.Client{}, signer: signer,
		body:  `{"inferenceConfig":{"temperature":0,"maxTokens":%d},"messages":[{"role":"user","content":[{"text":"` + prompt + `"}]}]}`,
		token: regexp.MustCompile(`"text":`),
	}
	openAI := way{
		name: "OpenAI endpoint", url: n.Endpoint() + "/openai/v1/chat/completions", client: &http.Client{}, signer: signer,
		body:  `{"model":"` + model + `","stream":true,"temperature":0,"max_tokens":%d,"messages":[{"role":"user","content":"` + prompt + `"}]}`,
		token: openAIToken,
	}
	converse.ask(b, 1)
	var listed []struct{ Endpoints []struct{ PID int } }
	require.NoError(b, json.Unmarshal([]byte(n.Spinifex("models", "list", "--output", "json").Stdout), &listed))
	path := fmt.Sprintf("/proc/%d/cwd/%s", listed[0].Endpoints[0].PID, engine.Socket)
	// llama.cpp closes a connection after each stream.
	socket := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", path)
	}}
	direct := way{name: "llama-server directly", url: "http://localhost/v1/chat/completions", body: openAI.body,
		token: openAI.token, client: &http.Client{Transport: socket}}
	return []way{direct, converse, openAI}, tap(b, path)
}

// samples are the times that a client saw, and how much longer each was than the engine's own.
type samples struct{ seen, added []time.Duration }

// rounds measures the ways in turns, each round beginning with another.
func rounds(b *testing.B, ways []way, engine <-chan timing, tokens int, figure func(timing) time.Duration) []samples {
	all := make([]samples, len(ways))
	for round, began := 0, time.Now(); time.Since(began) < *period; round++ {
		for turn := range ways {
			i := (round + turn) % len(ways)
			seen := figure(ways[i].ask(b, tokens))
			all[i] = samples{append(all[i].seen, seen), append(all[i].added, seen-figure(<-engine))}
		}
	}
	return all
}

// roundByRound is the median of a's time over b's in each round, which the engine's drift disturbs least.
func roundByRound(a, b samples) float64 {
	var ratios []float64
	for i := range a.seen {
		ratios = append(ratios, report.Ratio(a.seen[i], b.seen[i]))
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}

func BenchmarkTokens(b *testing.B) {
	ways, engine := serve(b)
	firsts := rounds(b, ways, engine, 1, func(t timing) time.Duration { return t.first })
	paces := rounds(b, ways, engine, length, func(t timing) time.Duration { return (t.last - t.first) / (length - 1) })
	r := report.Report{Name: "ochre", Columns: []string{"asked by", "first token p50", "outside the engine", "tokens/s", "over the direct rate of the same round"}, Setup: []string{
		fmt.Sprintf("%s on llama.cpp with one thread, on the gateway's node; one client, cached prompt; %d rounds of 1 token, %d of %d",
			filepath.Base(*source), len(firsts[0].seen), len(paces[0].seen), length),
		"The engine's own time varies widely, so each answer is also timed at the engine's socket. " +
			"The time outside the engine does not show an engine slowed by sharing its CPU.",
	}}
	more := func(all []samples, i int) time.Duration {
		return report.Median(all[i].added) - report.Median(all[0].added)
	}
	median := func(times []time.Duration) string { return report.Median(times).Round(10 * time.Microsecond).String() }
	pace := report.Median(paces[0].seen)
	for i, w := range ways {
		r.Rows = append(r.Rows, []string{w.name, median(firsts[i].seen), median(firsts[i].added),
			fmt.Sprintf("%.1f", 1/report.Median(paces[i].seen).Seconds()), fmt.Sprintf("%.2f", roundByRound(paces[0], paces[i]))})
		if i > 0 {
			r.Time(w.name+", first token, outside the engine", report.Median(firsts[i].added))
			r.Goals = append(r.Goals,
				report.Goal{What: w.name + ": ms more to the first token", Value: 1000 * more(firsts, i).Seconds(), Limit: 2},
				report.Goal{What: w.name + ": tokens a second over the engine's", Limit: 0.98, AtLeast: true,
					Value: report.Ratio(pace, pace+more(paces, i))})
		}
	}
	require.NoError(b, r.Publish(*out))
}
