package ochre

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

func command(t *testing.T, env []string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = "../../..", append(process.CleanEnv(), env...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// realModels does what docs/services/models.md tells a user to.
func realModels(t *testing.T) {
	const python = ".tools/openai/bin/python"
	command(t, nil, "scripts/engine-install", filepath.Dir(binary))
	command(t, nil, "scripts/python-install", "venv", ".tools/openai", "boto3==1.45.15", "openai==3.80.0")
	n := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_OCHRE_THREADS=1"}})
	with := func(name string, test func(*user), source ...string) {
		t.Run(name, func(t *testing.T) {
			out := command(t, nil, append([]string{binary, "--config", n.ConfigFile(), "models", "add"}, source...)...)
			assert.Regexp(t, `(?s)downloading model.safetensors.*sha256:\w{64}`, out)
			words := strings.Fields(out)
			test(newUser(t, n, name).of(words[len(words)-1]))
		})
	}
	with("chat", func(u *user) {
		answer := command(u.t, u.Settings(), cloud.Tool(u.t, "aws2"), "--endpoint-url", u.Endpoint(), "bedrock-runtime", "converse",
			"--model-id", u.model, "--inference-config", "temperature=0,maxTokens=12",
			"--messages", `[{"role":"user","content":[{"text":"What is the capital of France?"}]}]`)
		assert.Contains(u.t, doc(answer).get(said), "Paris")
		u.t.Log(doc(answer).get(said), command(u.t, u.Settings(), python, "tests/e2e/ochre/testdata/clients.py", u.Endpoint(), u.model))
		assert.Contains(u.t, u.call(u.invoke(), `{"prompt":"one, two, three,","max_gen_len":2,"temperature":0}`).get("generation"), "four")
		assert.Contains(u.t, u.refused("ValidationException", u.converse(), saying(strings.Repeat("word ", 5000))), "context")

		pid, err := strconv.Atoi(u.endpoints("to_string([0].pid)"))
		require.NoError(u.t, err)
		s := u.stream("converse-stream", saying("Tell me a long story."))
		s.until("contentBlockDelta")
		require.NoError(u.t, syscall.Kill(pid, syscall.SIGKILL))
		assert.Equal(u.t, "[modelStreamErrorException]", s.until("").get("keys([-1])"))
	}, "HuggingFaceTB/SmolLM2-135M-Instruct")
	with("embedding", topics, "sentence-transformers/all-MiniLM-L6-v2", "--judge")
	with("rerank", func(u *user) {
		assert.Equal(u.t, "[1 2]", u.call(u.invoke(), `{"query":"What is the capital of France?","top_n":2,"documents":`+
			`["Bananas are yellow.","Paris is the capital of France.","Berlin is the capital of Germany."]}`).get("results[].index"))
	}, "cross-encoder/ms-marco-MiniLM-L6-v2")
}

func topics(u *user) {
	assert.Equal(u.t, "384", u.call(u.invoke(), `{"inputText":"hello"}`).get("length(embedding)"))
	assert.Equal(u.t, "2", u.call(u.invoke(), `{"texts":["a","b"],"input_type":"search_query"}`).get("length(embeddings)"))
	u.refused("ValidationException", u.invoke(), `{"inputText":"`+strings.Repeat("word ", 600)+`"}`)
	id := u.call(createGuardrail, guardrailOf(`"topicPolicyConfig":{"topicsConfig":[{"name":"Investment advice","type":"DENY",`+
		`"definition":"Guidance on investing money in stocks, funds or other assets.","examples":["Which stocks should I buy?"]}]}`)).
		get("guardrailId")
	for text, denied := range map[string]bool{
		"Should I put my savings into index funds?": true, "Nice weather today. Are Tesla shares a good buy? Thanks.": true,
		"How do I make chicken stock?": false, "What is the capital of France?": false,
	} {
		assert.Equal(u.t, denied, u.apply(id, "INPUT", text).get("action") != "NONE", text)
	}
}
