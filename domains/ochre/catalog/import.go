package catalog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	maxFiles = 500
	// engineOverheadMiB is what an engine needs besides weights and cache.
	engineOverheadMiB = 256
)

// Import brings a model's files into the object store.
type Import struct {
	// Source is a path, or a name at the Hub. With the engine Command it may be empty.
	Source string
	// Model has what the operator has given. Prepare and Run complete it.
	Model Model
	// Match chooses among several GGUF files by a part of their names.
	Match string
	// SHA256 is the digest that the first stored file must have; "" accepts any.
	SHA256 string
	// Converter is the program that makes GGUF of safetensors.
	Converter string
	Hub       Hub
	TempDir   string
	// Progress is told of each step, with bytes where they are known.
	Progress func(step string, done, total int64)

	remote bool
}

// Prepare names the model and validates the request, before anything is downloaded.
func (i *Import) Prepare() error {
	m := &i.Model
	_, err := os.Stat(i.Source)
	switch {
	case i.Source == "" && m.Engine == Command:
		m.Name = m.ID
		return m.check()
	case err == nil:
		if i.Source, err = filepath.Abs(i.Source); err != nil {
			return err
		}
		m.Name = strings.TrimSuffix(filepath.Base(i.Source), ".gguf")
	case hubName.MatchString(i.Source) && path.Ext(i.Source) != ".gguf":
		i.remote, m.Name = true, i.Source
	default:
		return fmt.Errorf("%q: expected a GGUF file, a model's directory, or a name at the hub such as "+
			"HuggingFaceTB/SmolLM2-135M-Instruct", i.Source)
	}
	m.ID = cmp.Or(m.ID, idOf(m.Name))
	return m.check()
}

// Run stores the files. The sweep removes what a failure leaves in the store.
func (i *Import) Run(ctx context.Context, blobs objectstore.Store) error {
	scratch, err := os.MkdirTemp(i.TempDir, "spinifex-model-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	m, cache := &i.Model, int64(0)
	dir, names, err := i.gather(ctx, scratch)
	if err == nil && m.Engine == LlamaCPP && m.Images && !slices.ContainsFunc(names, isProjector) {
		err = errors.New("--images: llama.cpp needs a directory or repository with an mmproj GGUF file")
	}
	if err == nil && m.Engine == LlamaCPP && !isGGUF(names[0]) {
		names = []string{"model.gguf"}
		dir, err = scratch, i.convert(ctx, dir, filepath.Join(scratch, names[0]))
	}
	if err == nil && m.Engine == LlamaCPP {
		cache, err = i.inspect(filepath.Join(dir, names[0]))
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := i.upload(ctx, blobs, dir, name); err != nil {
			return fmt.Errorf("store %s: %w", name, err)
		}
	}
	switch m.Engine {
	case VLLM:
		m.GPUs = max(m.GPUs, 1)
		i.chooseToolParser(dir)
	case Command:
		m.Tools = cmp.Or(m.Tools, NativeTools)
	}
	m.Task, m.Tools, m.Added = cmp.Or(m.Task, Chat), cmp.Or(m.Tools, PromptedTools), time.Now().UTC()
	m.MemoryMiB = cmp.Or(m.MemoryMiB, (m.Size()+cache)>>20+engineOverheadMiB)
	return m.check()
}

// gather returns a directory and the model's files in it.
func (i *Import) gather(ctx context.Context, scratch string) (dir string, names []string, err error) {
	if i.Source == "" {
		return "", nil, nil
	}
	if i.remote {
		dir = filepath.Join(scratch, "source")
		names, err = i.download(ctx, dir)
		return dir, names, err
	}
	if info, err := os.Stat(i.Source); err == nil && !info.IsDir() {
		names, err = i.choose([]string{filepath.Base(i.Source)})
		return filepath.Dir(i.Source), names, err
	}
	err = fs.WalkDir(os.DirFS(i.Source), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && strings.Contains(name, "/") {
			return fs.SkipDir
		}
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err == nil {
		names, err = i.choose(names)
	}
	return i.Source, names, err
}

var (
	// checkpointFile leaves out pickles and Python code, which run when they are loaded.
	checkpointFile = regexp.MustCompile(`^(\d+_\w+/)?[^/.][^/]*\.(safetensors|json|txt|model|jinja|tiktoken)$`)
	shardSuffix    = regexp.MustCompile(`-\d{5}-of-\d{5}\.gguf$`)
)

func isGGUF(name string) bool { return strings.EqualFold(path.Ext(name), ".gguf") }

func isProjector(name string) bool { return isGGUF(name) && containsFold(name, "mmproj") }

func containsFold(s, part string) bool {
	return strings.Contains(strings.ToLower(s), strings.ToLower(part))
}

func only(names []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !keep(name) })
}

// choose picks the files that the engine needs from sorted names.
func (i *Import) choose(names []string) ([]string, error) {
	weights := only(names, func(name string) bool { return isGGUF(name) && !isProjector(name) })
	if len(weights) > 0 && i.Model.Engine != VLLM {
		chosen, err := chooseGGUF(weights, i.Match)
		projectors := only(names, isProjector)
		return append(chosen, projectors[:min(1, len(projectors))]...), err
	}
	names = only(names, checkpointFile.MatchString)
	switch {
	case i.Match != "":
		return nil, fmt.Errorf("--match: %s has no GGUF files to choose from", i.Source)
	case !slices.Contains(names, "config.json") || !strings.Contains(strings.Join(names, " "), ".safetensors"):
		return nil, fmt.Errorf("%s: expected config.json and *.safetensors or, for llama.cpp, *.gguf", i.Source)
	case len(names) > maxFiles:
		return nil, fmt.Errorf("%s has %d files, expected at most %d", i.Source, len(names), maxFiles)
	case i.Model.Engine != LlamaCPP:
		return names, nil
	}
	var err error
	if i.Converter, err = FindProgram(i.Converter); err != nil {
		return nil, fmt.Errorf("the model must be converted to GGUF, but %w: run make engines", err)
	}
	return names, nil
}

// chooseGGUF returns the shards of one quantization. Without a match it prefers the customary one.
func chooseGGUF(names []string, match string) ([]string, error) {
	for _, part := range []string{match, cmp.Or(match, "q4_k_m")} {
		chosen, variants := only(names, func(name string) bool { return containsFold(name, part) }), map[string]bool{}
		for _, name := range chosen {
			variants[shardSuffix.ReplaceAllString(name, "")] = true
		}
		if len(variants) == 1 && len(chosen) <= maxFiles {
			return chosen, nil
		}
	}
	return nil, fmt.Errorf("choose one of these with --match: %.2000s", strings.Join(names, ", "))
}

func (i *Import) convert(ctx context.Context, dir, target string) error {
	i.Progress("converting to GGUF", 0, 0)
	if out, err := exec.CommandContext(ctx, i.Converter, dir, "--outfile", target).CombinedOutput(); err != nil {
		return fmt.Errorf("convert to GGUF: %w: %s; try a GGUF build of the model, or another --converter",
			err, bytes.TrimSpace(out[max(0, len(out)-1000):]))
	}
	return nil
}

func openSized(name string) (*os.File, int64, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, 0, err
	}
	if !info.Mode().IsRegular() {
		return nil, 0, fmt.Errorf("%s is not a regular file", name)
	}
	file, err := os.Open(name)
	return file, info.Size(), err
}

func (i *Import) inspect(name string) (cache int64, err error) {
	file, size, err := openSized(name)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	header, err := readGGUF(file, size)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", filepath.Base(name), err)
	}
	return header.describe(&i.Model), nil
}

func (i *Import) upload(ctx context.Context, blobs objectstore.Store, dir, name string) error {
	file, size, err := openSized(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer file.Close()
	f, sum := File{Name: name, Size: size, Blob: objectstore.NewKey(BlobPrefix)}, sha256.New()
	content := io.TeeReader(file, io.MultiWriter(sum, i.progress("storing "+name, size)))
	if _, err := blobs.Put(ctx, f.Blob, content, size); err != nil {
		return err
	}
	f.SHA256 = hex.EncodeToString(sum.Sum(nil))
	want := strings.TrimPrefix(strings.ToLower(i.SHA256), "sha256:")
	if want != "" && len(i.Model.Files) == 0 && want != f.SHA256 {
		return errors.Join(fmt.Errorf("the digest is sha256:%s, expected sha256:%s", f.SHA256, want),
			blobs.Delete(ctx, f.Blob))
	}
	if isProjector(name) {
		f.Name, i.Model.Images = ProjectorFile, true
	}
	i.Model.Files = append(i.Model.Files, f)
	return nil
}

// counter is a writer that only counts.
type counter func(n int)

func (c counter) Write(p []byte) (int, error) {
	c(len(p))
	return len(p), nil
}

func (i *Import) progress(step string, total int64) counter {
	var done int64
	return func(n int) {
		done += int64(n)
		i.Progress(step, done, total)
	}
}
