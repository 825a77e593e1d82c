package engine

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
)

// script is an engine that answers fixed events, and keeps the request.
type script struct{ events, request string }

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	s.request = string(body)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(s.events))}, err
}

func (s *script) generate(t *testing.T, r Request) (Result, error) {
	stream, err := Client{&catalog.Model{Tools: catalog.PromptedTools}, s}.Generate(t.Context(), r)
	require.NoError(t, err)
	return stream.Read(Discard)
}

func event(text, finish string) string {
	return fmt.Sprintf(`data: {"choices":[{"delta":{"content":%q},"finish_reason":%q}]}`+"\r\n\r\n", text, finish)
}

func TestAConnectionCarriesOneStream(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, event(r.RemoteAddr, "stop"))
	}))
	defer server.Close()
	c := Client{&catalog.Model{}, &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}}}
	connection := func() string {
		stream, err := c.Generate(t.Context(), Request{Prompt: "hi"})
		require.NoError(t, err)
		got, err := stream.Read(Discard)
		require.NoError(t, err)
		return got.Text
	}
	assert.NotEqual(t, connection(), connection())
}

func TestPromptedTools(t *testing.T) {
	r := Request{Messages: []Message{Say("user", "hi")}, Tools: []Tool{{Function: Function{Name: "add"}}}}
	s := &script{events: event(`{"name":"add",`, "") + event(`"arguments":{"n":9007199254740993}}`, "stop")}
	got, err := s.generate(t, r)
	require.NoError(t, err)
	assert.Equal(t, ToolUse, got.Stop)
	assert.Equal(t, `{"n":9007199254740993}`, JSON(got.Calls[0].Input()))
	assert.Contains(t, s.request, `"name":{"const":"add"}`)
	assert.NotContains(t, s.request, `"tools"`)
	answered := r
	answered.Messages = []Message{r.Messages[0], {Role: "assistant", ToolCalls: got.Calls}, Say("tool", "7")}
	got, err = (&script{events: event("seven", "stop")}).generate(t, answered)
	require.NoError(t, err)
	assert.Equal(t, "seven", got.Text, "the only tool has answered, so the model is asked for plain text")
	for events, want := range map[string]string{
		event(`{"answer":"yes"}`, "stop"): "yes end_turn", event(`{"answer":"ye`, "length"): "ye max_tokens",
		event(`no JSON`, "stop"): " malformed_tool_use",
	} {
		got, err := (&script{events: events}).generate(t, r)
		require.NoError(t, err)
		assert.Equal(t, want, got.Text+" "+got.Stop)
	}
}

func TestABrokenStreamIsAnErrorAndHasUsage(t *testing.T) {
	for _, end := range []string{"", "data: [DONE]", `data: {"cho`, `data: {"error":{"message":"oom"}}`, event("", "abort")} {
		got, err := (&script{events: event("a", "") + end}).generate(t, Request{Prompt: "hi"})
		assert.ErrorContains(t, err, "ModelErrorException", end)
		assert.EqualValues(t, 1, got.Usage.Output)
	}
}

func TestOnlyInlineImagesReachAnEngine(t *testing.T) {
	m := &catalog.Model{Task: catalog.Chat, Images: true}
	r := Request{Messages: []Message{{Role: "user", Content: Content{Image("image/png", []byte{1})}}}}
	require.NoError(t, r.Check(m))
	r.Messages[0].Content[0].Image.URL = "https://example.invalid/a.png"
	assert.ErrorContains(t, r.Check(m), "data: URL")
}

func TestLoad(t *testing.T) {
	load, err := parseLoad(strings.NewReader(`# HELP vllm:num_requests_running 9
vllm:num_requests_running{model_name="a} b"} 2.0
llamacpp:requests_deferred 1
vllm:request_success_total{finished_reason="stop"} 1e+08
vllm:request_success_total{finished_reason="length"} 1 1700000000
vllm:request_success_created 17`))
	require.NoError(t, err)
	assert.Equal(t, Load{Requests: 3, Work: 100_000_001}, load)
}

func TestVLLM_NativeTools(t *testing.T) {
	m := &catalog.Model{Engine: catalog.VLLM, Tools: catalog.NativeTools}
	withTool := func() *Request {
		return &Request{Messages: []Message{{Role: "user"}}, Tools: []Tool{{Function: Function{Name: "f"}}}}
	}
	assert.NotContains(t, Of(m).Command(m, Settings{}), "--enable-auto-tool-choice", "vLLM would not start")
	assert.True(t, Client{Model: m}.adapt(withTool()), "without a parser vLLM refuses tools, so they are prompted")

	m.Args = []string{"--tool-call-parser", "hermes"}
	assert.Contains(t, Of(m).Command(m, Settings{}), "--enable-auto-tool-choice")
	assert.False(t, Client{Model: m}.adapt(withTool()))
}
