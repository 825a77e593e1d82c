package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// modelsTimeout bounds the commands that move no weights.
const modelsTimeout = time.Minute

func newModels(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "models",
		Short: "Add, list and remove the models behind Bedrock's API",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newModelsAdd(a), newModelsList(a), newModelsSet(a), newModelsRm(a))
	return cmd
}

func (a *app) withModels(
	cmd *cobra.Command, timeout time.Duration, weights bool, do func(context.Context, operator.Models) error,
) error {
	return runWithin(cmd.Context(), timeout, "", func(ctx context.Context) error {
		return a.withCloud(ctx, func(cfg *config.Config, conn *messaging.Conn) error {
			withContext := func(m operator.Models) error { return do(ctx, m) }
			return failed(operator.WithModels(ctx, cfg, conn, weights, withContext))
		})
	})
}

// termFlags write to t, whose values are their defaults.
func termFlags(t *operator.ModelTerms) *pflag.FlagSet {
	f := pflag.NewFlagSet("terms", pflag.ContinueOnError)
	f.Int64Var(&t.RequestsPerMinute, "requests-per-minute", t.RequestsPerMinute,
		"each account's request quota; 0 for unlimited")
	f.Int64Var(&t.TokensPerMinute, "tokens-per-minute", t.TokensPerMinute,
		"each account's token quota; 0 for unlimited")
	f.Float64Var(&t.InputPrice, "input-price", t.InputPrice, "the price of a million input tokens")
	f.Float64Var(&t.OutputPrice, "output-price", t.OutputPrice, "the price of a million output tokens")
	f.BoolVar(&t.Judge, "judge", t.Judge, "let guardrails classify text with this model")
	f.Float64Var(&t.Similarity, "similarity", t.Similarity,
		"the cosine similarity at which an embedding judge matches a topic")
	return f
}

func importFlags(f *pflag.FlagSet, i *operator.ModelImport) {
	m := &i.Model
	f.StringVar(&m.ID, "id", "", "the model's ID, PROVIDER.NAME (default: from the source)")
	f.StringVar(&m.Revision, "revision", "", "the branch, tag or commit on Hugging Face (default main)")
	f.StringVar(&i.Match, "match", "", "part of the GGUF file's name, if there are several (default Q4_K_M)")
	f.StringVar(&i.SHA256, "sha256", "", "the expected digest of the GGUF file")
	f.StringVar(&i.Converter, "converter", "spinifex-convert", "the program that converts safetensors to GGUF")
	f.StringVar(&m.Engine, "engine", "llama.cpp", "llama.cpp, vllm or command")
	f.StringVar(&m.Task, "task", "", "chat, embedding or rerank (default: from the GGUF file, else chat)")
	f.StringVar(&m.Tools, "tools", "", "native or prompted (default: from the chat template)")
	f.BoolVar(&m.Images, "images", false, "the model accepts images (default: true if it has a projector)")
	f.Int64Var(&m.Context, "context", 0,
		"the context length in tokens (default: the model's; with llama.cpp up to 4096)")
	f.Int64Var(&m.MemoryMiB, "memory-mib", 0, "the memory that an endpoint reserves (default: estimated)")
	f.IntVar(&m.GPUs, "gpus", 0, "the GPUs that an endpoint reserves (with vllm at least 1)")
	m.Terms.Similarity = 0.4
	f.AddFlagSet(termFlags(&m.Terms))
}

func newModelsAdd(a *app) *cobra.Command {
	var i operator.ModelImport
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "add NAME|PATH [-- ARGUMENT...]",
		Short: "Add a model from Hugging Face, a directory or a GGUF file",
		Long: `Add a model and print its ID. NAME is a Hugging Face repository; $HF_TOKEN and $HF_ENDPOINT are
honoured. Safetensors are converted for llama.cpp. "make engines" installs llama.cpp and the
converter. Work files go to $TMPDIR, or else /var/tmp.

Arguments after -- are passed to the engine. With --engine command, they are the whole command line
of an OpenAI-compatible server, in which {socket} or {port}, {model} and {id} are replaced. The
source is then optional.`,
		Example: "  spinifex models add HuggingFaceTB/SmolLM2-135M-Instruct\n" +
			"  spinifex models add ./model.gguf --id acme.helper --gpus 1 --context 16384",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if dash := cmd.ArgsLenAtDash(); dash >= 0 {
				args, i.Model.Args = args[:dash], args[dash:]
			}
			if len(args) > 1 || timeout <= 0 {
				return errors.New("expected one NAME or PATH, and a positive --timeout")
			}
			i.Source = strings.Join(args, "")
			return a.addModel(cmd, &i, timeout)
		},
	}
	importFlags(cmd.Flags(), &i)
	cmd.Flags().DurationVar(&timeout, "timeout", 6*time.Hour, "give up after this long")
	return cmd
}

func (a *app) addModel(cmd *cobra.Command, i *operator.ModelImport, timeout time.Duration) error {
	i.Hub.URL = cmp.Or(config.Lookup(a.environ, "HF_ENDPOINT"), "https://huggingface.co")
	i.Hub.Token, i.TempDir = config.Lookup(a.environ, "HF_TOKEN"), a.workDir()
	show := a.imageProgress()
	i.Progress = func(step string, done, total int64) {
		show(operator.ImageProgress{Step: step, Done: done, Total: total})
	}
	if err := i.Prepare(); err != nil {
		return err
	}
	return a.withModels(cmd, timeout, true, func(ctx context.Context, m operator.Models) error {
		added, err := m.Add(ctx, i, m.Blobs)
		if err != nil {
			return err
		}
		a.about(added.ID)
		for _, f := range added.Files {
			a.say(fmt.Sprintf("stored %s, %s, sha256:%s", f.Name, mebibytes(f.Size), f.SHA256))
		}
		for _, problem := range added.Problems {
			a.say(problem)
		}
		return a.print(added, func(w io.Writer) { fmt.Fprintln(w, added.ID) })
	})
}

func newModelsList(a *app) *cobra.Command {
	list := func(ctx context.Context, m operator.Models) error {
		entries, err := m.List(ctx)
		if err != nil {
			return err
		}
		rows := [][]string{{"MODEL", "TASK", "ENGINE", "SIZE", "DIGEST", "MEMORY", "GPUS", "CONTEXT"}}
		endpoints := [][]string{{"ENDPOINT", "MODEL", "ACCOUNT", "NODE", "STATE", "SINCE"}}
		var problems strings.Builder
		for _, e := range entries {
			digest := "-"
			if len(e.Files) > 0 {
				digest = fmt.Sprintf("%.12s", e.Files[0].SHA256)
			}
			rows = append(rows, []string{e.ID, e.Task, e.Engine, mebibytes(e.Size()), digest,
				fmt.Sprint(e.MemoryMiB, " MiB"), fmt.Sprint(e.GPUs), fmt.Sprint(e.Context)})
			for _, p := range e.Endpoints {
				endpoints = append(endpoints, []string{
					p.ID, p.Model, p.Account, p.Node, string(p.State), p.Since.Format(time.RFC3339),
				})
			}
			for _, problem := range e.Problems {
				fmt.Fprintf(&problems, "\n%s: %s\n", e.ID, problem)
			}
		}
		return a.print(entries, func(w io.Writer) {
			listing(w, rows, "no models: add one with spinifex models add HuggingFaceTB/SmolLM2-135M-Instruct")
			if len(endpoints) > 1 {
				fmt.Fprintln(w)
				table(w, endpoints)
			}
			fmt.Fprint(w, problems.String())
		})
	}
	return &cobra.Command{
		Use:     "list",
		Short:   "List the models, their endpoints, and any reasons why nodes cannot serve them",
		Args:    cobra.NoArgs,
		Aliases: []string{"ls"},
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.withModels(cmd, modelsTimeout, false, list) },
	}
}

func newModelsSet(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set MODEL",
		Short: "Change a model's quotas, prices or use by guardrails",
		Args:  cobra.ExactArgs(1),
	}
	cmd.Flags().AddFlagSet(termFlags(&operator.ModelTerms{}))
	applyGiven := func(t *operator.ModelTerms) (err error) {
		termFlags(t).VisitAll(func(f *pflag.Flag) {
			if given := cmd.Flag(f.Name); given.Changed {
				err = errors.Join(err, f.Value.Set(given.Value.String()))
			}
		})
		return err
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.withModels(cmd, modelsTimeout, false, func(ctx context.Context, m operator.Models) error {
			changed, err := m.SetTerms(ctx, args[0], applyGiven)
			if err != nil {
				return err
			}
			return a.print(changed, func(w io.Writer) {
				termFlags(&changed.Terms).VisitAll(func(f *pflag.Flag) { fmt.Fprintf(w, "%s: %s\n", f.Name, f.Value) })
			})
		})
	}
	return cmd
}

func newModelsRm(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rm MODEL",
		Short: "Remove a model and its weights; responses in progress finish",
		Args:  cobra.ExactArgs(1),
	}
	force := cmd.Flags().Bool("force", false, "remove it even if an account has provisioned throughput for it")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.withModels(cmd, modelsTimeout, true, func(ctx context.Context, m operator.Models) error {
			removed, err := m.Remove(ctx, args[0], *force, m.Blobs)
			if err != nil {
				return err
			}
			return a.print(removed, func(w io.Writer) { fmt.Fprintln(w, "removed", removed.ID) })
		})
	}
	return cmd
}

func newModelUsage(a *app) *cobra.Command {
	const layout = "2006-01"
	cmd := &cobra.Command{
		Use:   "usage",
		Short: "Show each account's token usage and cost for each model",
		Args:  cobra.NoArgs,
	}
	cmd.AddCommand(newResourceUsage(a))
	given := cmd.Flags().String("month", "", "the month in UTC, such as 2026-01 (default: the current month)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		month, err := time.Parse(layout, cmp.Or(*given, time.Now().UTC().Format(layout)))
		if err != nil {
			return fmt.Errorf("--month %q: expected YEAR-MONTH, such as 2026-01", *given)
		}
		return a.withModels(cmd, modelsTimeout, false, func(ctx context.Context, m operator.Models) error {
			lines, err := m.Usage(ctx, month)
			if err != nil {
				return err
			}
			rows := [][]string{{"ACCOUNT", "MODEL", "REQUESTS", "INPUT", "OUTPUT", "TIME", "COST"}}
			for _, l := range lines {
				rows = append(rows, []string{l.Account, l.Model, fmt.Sprint(l.Requests), fmt.Sprint(l.InputTokens),
					fmt.Sprint(l.OutputTokens), millis(l.Millis), fmt.Sprintf("%.4f", l.Cost)})
			}
			return a.print(lines, func(w io.Writer) { listing(w, rows, "no model was used in "+month.Format(layout)) })
		})
	}
	return cmd
}
