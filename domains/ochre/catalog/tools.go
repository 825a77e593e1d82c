package catalog

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// vLLM refuses calls with tools unless it has both of these arguments.
const (
	vllmToolParser = "--tool-call-parser"
	vllmAutoTools  = "--enable-auto-tool-choice"
)

// hasArg reports whether the operator has given a flag of vLLM, which accepts underscores for dashes.
func (m *Model) hasArg(flag string) bool {
	return slices.ContainsFunc(m.Args, func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return strings.ReplaceAll(name, "_", "-") == flag
	})
}

// lacksToolParser reports whether vLLM could not read the model's tool calls. A configuration file may name a parser.
func (m *Model) lacksToolParser() bool {
	return m.Engine == VLLM && m.Tools == NativeTools && !m.hasArg(vllmToolParser) && !m.hasArg("--config")
}

// PromptsTools reports whether tools are described in the prompt, by choice or because the engine cannot take them.
func (m *Model) PromptsTools() bool { return m.Tools == PromptedTools || m.lacksToolParser() }

// VLLMToolArgs returns the arguments that vLLM needs for native tools besides Args.
func (m *Model) VLLMToolArgs() []string {
	if m.Tools == NativeTools && m.hasArg(vllmToolParser) && !m.hasArg(vllmAutoTools) {
		return []string{vllmAutoTools}
	}
	return nil
}

// toolParserOf returns vLLM's parser for the syntax of calls that a chat template teaches, "" if it is unknown.
func toolParserOf(template string) string {
	has := func(marker string) bool { return strings.Contains(template, marker) }
	switch {
	case has("[TOOL_CALLS]"):
		return "mistral"
	case has("<tool_call>") && has("<function="):
		return "qwen3_coder"
	case has("<tool_call>") && has("arguments") && !has("<arg_key>"):
		return "hermes"
	case has("<|start_header_id|>ipython"):
		return "llama3_json"
	}
	return ""
}

// chooseToolParser completes the arguments of a model that is to have native tools in vLLM.
func (i *Import) chooseToolParser(dir string) {
	const maxTemplate = 4 << 20
	m := &i.Model
	if !m.lacksToolParser() {
		return
	}
	for _, name := range []string{"chat_template.jinja", "chat_template.json", "tokenizer_config.json"} {
		file, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		text, _ := io.ReadAll(io.LimitReader(file, maxTemplate)) // the upload reports a file that cannot be read
		_ = file.Close()
		if parser := toolParserOf(templateIn(name, text)); parser != "" {
			m.Args = slices.Concat(m.Args, []string{vllmToolParser, parser})
			return
		}
	}
	m.Tools = PromptedTools
	i.Progress("using prompted tools: for native ones, give vLLM's "+vllmToolParser+" NAME after --", 0, 0)
}

// templateIn returns the chat templates of a file. The rest of a tokenizer's configuration lists tokens that the
// template may not use.
func templateIn(name string, text []byte) string {
	if filepath.Ext(name) != ".json" {
		return string(text)
	}
	var config struct {
		Template any `json:"chat_template"` // a string, or a list of named ones
	}
	if json.Unmarshal(text, &config) != nil {
		return ""
	}
	return fmt.Sprint(config.Template)
}
