package engine

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
)

// Paths in an engine's working directory.
const (
	ModelDir = "model"
	Socket   = "engine.sock"
)

// Settings are a node's.
type Settings struct {
	// LlamaServer and VLLM are the programs.
	LlamaServer, VLLM string
	// Threads is for one engine; 0 leaves it to the engine.
	Threads int
}

// Engine is what differs between the programs.
type Engine interface {
	// Command returns the command line. It serves on Socket or, if it has "{port}", on that port of loopback.
	Command(m *catalog.Model, s Settings) []string
	// healthPath answers 200 once the model is loaded.
	healthPath() string
	countTokens(ctx context.Context, c Client, r *Request) (int, error)
}

// Of returns a model's engine.
func Of(m *catalog.Model) Engine {
	switch m.Engine {
	case catalog.LlamaCPP:
		return llamaCPP{}
	case catalog.VLLM:
		return vllm{}
	}
	return command{}
}

type llamaCPP struct{}

// Command implements Engine.
func (llamaCPP) Command(m *catalog.Model, s Settings) []string {
	args := []string{
		s.LlamaServer, "--model", path.Join(ModelDir, m.Files[0].Name), "--alias", m.ID, "--host", Socket,
		"--metrics", "--no-webui", "--no-slots", "--offline", "--jinja", "--threads-http", "128",
		"--parallel", fmt.Sprint(catalog.Slots), "--ctx-size", fmt.Sprint(m.Context * catalog.Slots),
		"--cache-ram", "0", // by default 8 GiB that nobody has reserved
	}
	if m.Task == catalog.Chat {
		args = append(args, "--batch-size", "512") // it answers a scrape only between batches
	} else {
		whole := fmt.Sprint(cmp.Or(m.Context, 512)) // an encoder needs its input in one batch
		args = append(args, "--"+m.Task, "--batch-size", whole, "--ubatch-size", whole)
	}
	if m.GPUs == 0 {
		args = append(args, "--device", "none")
	} else {
		args = append(args, "--gpu-layers", "999")
	}
	if m.Images {
		args = append(args, "--mmproj", path.Join(ModelDir, catalog.ProjectorFile))
	}
	if s.Threads > 0 {
		args = append(args, "--threads", fmt.Sprint(s.Threads))
	}
	return append(args, m.Args...)
}

func (llamaCPP) healthPath() string { return "/health" }

func (llamaCPP) countTokens(ctx context.Context, c Client, r *Request) (int, error) {
	out := struct {
		Prompt string
		Tokens []int
	}{Prompt: r.Prompt}
	if r.Prompt == "" {
		if err := c.call(ctx, "/apply-template", r, &out); err != nil {
			return 0, err
		}
	}
	err := c.call(ctx, "/tokenize", object{"content": out.Prompt, "add_special": true}, &out)
	return len(out.Tokens), err
}

type vllm struct{}

// Command implements Engine.
func (vllm) Command(m *catalog.Model, s Settings) []string {
	args := []string{
		s.VLLM, "serve", "./" + ModelDir, "--served-model-name", m.ID, "--uds", Socket,
		"--tensor-parallel-size", fmt.Sprint(m.GPUs),
	}
	if m.Context > 0 {
		args = append(args, "--max-model-len", fmt.Sprint(m.Context))
	}
	return slices.Concat(args, m.VLLMToolArgs(), m.Args)
}

func (vllm) healthPath() string { return "/health" }

func (vllm) countTokens(ctx context.Context, c Client, r *Request) (int, error) {
	var out struct{ Count int }
	err := c.call(ctx, "/tokenize", Request{Model: r.Model, Messages: r.Messages, Prompt: r.Prompt, Tools: r.Tools}, &out)
	return out.Count, err
}

type command struct{}

// Command implements Engine.
func (command) Command(m *catalog.Model, _ Settings) []string {
	fill, args := strings.NewReplacer("{socket}", Socket, "{model}", ModelDir, "{id}", m.ID), slices.Clone(m.Args)
	for i := range args {
		args[i] = fill.Replace(args[i])
	}
	return args
}

func (command) healthPath() string { return "/v1/models" }

func (command) countTokens(context.Context, Client, *Request) (int, error) {
	return 0, Invalid("The provided model doesn't support counting tokens.")
}
