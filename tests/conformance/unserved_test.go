package conformance

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws/models"
	"github.com/mulgadc/spinifex/internal/cloud"
)

// recordedAny is a call of any service. Params of JSON services are of any type.
type recordedAny struct {
	Service string         `json:"svc"`
	Action  string         `json:"action"`
	Params  map[string]any `json:"params"`
	// Status and Err are what was answered.
	Status int    `json:"status"`
	Err    string `json:"err"`
}

// wholeRecording is the recording of all services.
func wholeRecording(t *testing.T) (calls []recordedAny) {
	t.Helper()
	file, err := os.Open("testdata/all-services.jsonl.gz")
	require.NoError(t, err)
	defer file.Close()
	z, err := gzip.NewReader(file)
	require.NoError(t, err)
	lines := bufio.NewScanner(z)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var c recordedAny
		require.NoError(t, json.Unmarshal(lines.Bytes(), &c))
		calls = append(calls, c)
	}
	require.NoError(t, lines.Err())
	require.Len(t, calls, 1007)
	return calls
}

// unservedCalls counts what Terraform called of services of which nothing is served, and
// wants each such call refused as its protocol refuses an unknown operation: never 5xx, which clients
// send again and again.
func unservedCalls(t *testing.T, node *cloud.Node) {
	bySigning := map[string]*models.Service{}
	for _, name := range models.Names() {
		m := codec(t, name).Model()
		bySigning[m.Metadata.Signing()] = m
	}
	served := map[string]bool{}
	for _, s := range servedModels(t) {
		served[s.model.Metadata.Signing()] = true
	}
	unserved, other, sent := map[string]int{}, map[string]int{}, map[string]bool{}
	for _, c := range wholeRecording(t) {
		if served[c.Service] {
			other[c.Service]++
			continue
		}
		unserved[c.Service]++
		if sent[c.Service+c.Action] {
			continue
		}
		sent[c.Service+c.Action] = true
		m := bySigning[c.Service]
		require.NotNil(t, m, c.Service)
		method, path, rest := strings.Cut(c.Action, " ")
		var status int
		var body string
		switch {
		case rest:
			got := node.Send(c.Service, method, path, "application/json", "")
			status, body = got.Status, got.Body
		case m.Metadata.Protocol == "json":
			got := node.SendWith(map[string]string{"X-Amz-Target": m.Metadata.TargetPrefix + "." + c.Action}, c.Service, "POST", "/", "application/x-amz-json-1.1", "{}")
			status, body = got.Status, got.Body
		default:
			form := url.Values{"Action": {c.Action}, "Version": {m.Metadata.APIVersion}}
			for k, v := range c.Params {
				form.Set(k, fmt.Sprint(v))
			}
			got := node.Send(c.Service, "POST", "/", "application/x-www-form-urlencoded; charset=utf-8", form.Encode())
			status, body = got.Status, got.Body
		}
		assert.Contains(t, []int{400, 404}, status, "%s %s: %s", c.Service, c.Action, body)
		code := "UnknownOperationException"
		if p := m.Metadata.Protocol; p == "query" || p == "ec2" {
			code = "<Code>InvalidAction</Code>"
		}
		assert.Contains(t, body, code, "%s %s", c.Service, c.Action)
		assert.Contains(t, body, "is not supported by this cloud", "%s %s", c.Service, c.Action)
	}
	var text strings.Builder
	for _, s := range slices.Sorted(maps.Keys(other)) {
		fmt.Fprintf(&text, "Terraform's calls of %-22s %4d of a service that is served\n", s+":", other[s])
	}
	for _, s := range slices.Sorted(maps.Keys(unserved)) {
		fmt.Fprintf(&text, "Terraform's calls of %-22s %4d of a service that is not served, each refused clearly\n", s+":", unserved[s])
	}
	report(t, "terraform", text.String())
}
