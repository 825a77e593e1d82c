package catalog

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestImport_NativeToolsInVLLM(t *testing.T) {
	for name, c := range map[string]struct {
		tokenizer   string
		given, want []string
		prompted    bool
	}{
		"from the template": {
			tokenizer: `{"chat_template": "<tool_call>{name, arguments}</tool_call>"}`,
			want:      []string{"--tool-call-parser", "hermes"},
		},
		"from the operator": {
			tokenizer: `{"chat_template": "[TOOL_CALLS]"}`,
			given:     []string{"--tool-call-parser=own"}, want: []string{"--tool-call-parser=own"},
		},
		"unknown": {tokenizer: `{"chat_template": "plain", "tokens": ["[TOOL_CALLS]"]}`, prompted: true},
	} {
		dir := t.TempDir()
		files := map[string]string{"config.json": "{}", "model.safetensors": "", "tokenizer_config.json": c.tokenizer}
		for file, text := range files {
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		}
		i := Import{Source: dir, TempDir: t.TempDir(), Progress: func(string, int64, int64) {},
			Model: Model{Engine: VLLM, Tools: NativeTools, Args: c.given, Terms: Terms{Similarity: 0.5}}}
		require.NoError(t, i.Prepare())
		require.NoError(t, i.Run(t.Context(), sink{}))
		assert.Equal(t, c.want, i.Model.Args, name)
		assert.Equal(t, c.prompted, i.Model.Tools == PromptedTools, name)
	}
}
