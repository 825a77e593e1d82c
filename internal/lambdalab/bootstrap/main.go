// Command bootstrap is the test function of lambdalab, for the runtime provided.al2023.
package main

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/internal/lambdalab/behavior"
)

const maxLoggedBytes = 64 << 10

type function struct {
	api      string
	client   *http.Client
	standard behavior.Behavior
	sandbox  string
	count    int
	memory   [][]byte
}

func main() {
	f := &function{
		api:      "http://" + os.Getenv("AWS_LAMBDA_RUNTIME_API") + "/2018-06-01/runtime/",
		client:   &http.Client{Transport: &http.Transport{}},
		standard: fromVariable(behavior.Variable),
		sandbox:  rand.Text(),
	}
	start := fromVariable(behavior.InitVariable)
	f.act(start, &behavior.Echo{})
	if start.Fail != "" {
		f.post("init/error", errorDocument(start.Fail))
		os.Exit(1)
	}
	for {
		f.handle(f.next())
	}
}

func fromVariable(name string) (b behavior.Behavior) {
	check(json.Unmarshal([]byte(cmp.Or(os.Getenv(name), "{}")), &b))
	return b
}

func check(err error) {
	if err != nil {
		fatal(err)
	}
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	check(err)
	return text
}

func errorDocument(message string) []byte {
	return encode(map[string]string{"errorMessage": message, "errorType": behavior.ErrorType})
}

func (f *function) next() *behavior.Echo {
	response, err := f.client.Get(f.api + "invocation/next")
	check(err)
	event, err := io.ReadAll(response.Body)
	check(err)
	check(response.Body.Close())
	if response.StatusCode != http.StatusOK {
		fatal(fmt.Errorf("next invocation: %s: %s", response.Status, event))
	}
	deadline, err := strconv.ParseInt(response.Header.Get("Lambda-Runtime-Deadline-Ms"), 10, 64)
	check(err)
	f.count++
	return &behavior.Echo{
		Event:         event,
		RequestID:     response.Header.Get("Lambda-Runtime-Aws-Request-Id"),
		ARN:           response.Header.Get("Lambda-Runtime-Invoked-Function-Arn"),
		Deadline:      time.UnixMilli(deadline),
		ClientContext: response.Header.Get("Lambda-Runtime-Client-Context"),
		TraceID:       response.Header.Get("Lambda-Runtime-Trace-Id"),
		Sandbox:       f.sandbox,
		Count:         f.count,
	}
}

func (f *function) handle(echo *behavior.Echo) {
	b := f.standard
	var event behavior.Event
	if json.Unmarshal(echo.Event, &event) == nil && event.Behavior != nil {
		b = *event.Behavior
	}
	if !b.Quiet {
		line := strings.ReplaceAll(string(echo.Event[:min(len(echo.Event), maxLoggedBytes)]), "\n", " ")
		fmt.Println(behavior.EventPrefix + echo.RequestID + " " + line)
	}
	if !bytes.Contains(echo.Event, []byte(b.If)) {
		b.Exit, b.Fail = nil, ""
	}
	f.act(b, echo)
	path := "invocation/" + echo.RequestID
	switch {
	case b.Stream != nil:
		f.stream(path+"/response", b)
	case b.Fail != "":
		f.post(path+"/error", errorDocument(b.Fail))
	default:
		f.post(path+"/response", response(b, echo))
	}
}

func (f *function) post(path string, body []byte) {
	f.finish(f.client.Post(f.api+path, "application/json", bytes.NewReader(body)))
}

// finish logs a rejected response, such as an oversized one, and continues as AWS's clients do.
func (f *function) finish(response *http.Response, err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return
	}
	text, _ := io.ReadAll(response.Body) // only for the log
	check(response.Body.Close())
	if response.StatusCode != http.StatusAccepted {
		fmt.Fprintf(os.Stderr, "runtime API: %s: %s\n", response.Status, text)
	}
}

func (f *function) stream(path string, b behavior.Behavior) {
	r, w := io.Pipe()
	request, err := http.NewRequest(http.MethodPost, f.api+path, r)
	check(err)
	request.TransferEncoding = []string{"chunked"}
	request.Header.Set("Lambda-Runtime-Function-Response-Mode", "streaming")
	request.Header.Set("Content-Type", cmp.Or(b.ContentType, "application/octet-stream"))
	if b.Fail != "" {
		request.Trailer = http.Header{
			"Lambda-Runtime-Function-Error-Type": {behavior.ErrorType},
			"Lambda-Runtime-Function-Error-Body": {base64.StdEncoding.EncodeToString(errorDocument(b.Fail))},
		}
	}
	go func() {
		for i, chunk := range b.Stream {
			if i > 0 {
				time.Sleep(b.Pause)
			}
			_, _ = io.WriteString(w, chunk) // the request reports a failure
		}
		_ = w.Close()
	}()
	f.finish(f.client.Do(request))
}

func fatal(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
