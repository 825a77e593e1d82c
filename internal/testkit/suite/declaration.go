package suite

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
)

// FileName is the name of a declaration.
const FileName = "suite.toml"

// The tiers, each named after its Make target.
const (
	TierTest        = "test"
	TierIntegration = "integration"
	TierE2E         = "e2e"
)

// The longest timeouts. They keep a unit short enough to rerun after a fix.
const (
	maxTimeout         = 30 * time.Minute
	maxEmulatedTimeout = 90 * time.Minute
)

// Needs are what must be there before tests start.
type Needs struct {
	Root bool `toml:"root"`
	// Namespaces says that the tests run in network and mount namespaces without outside connectivity.
	Namespaces bool `toml:"namespaces"`
	// Apt has arguments of scripts/apt-install.
	Apt []string `toml:"apt"`
	// Tools has arguments of scripts/tool-install.
	Tools []string `toml:"tools"`
	// Inputs has arguments of scripts/test-input, which only the runner calls.
	Inputs []string `toml:"inputs"`
	// BinaryTags are the build tags of the spinifex under test.
	BinaryTags []string `toml:"binary_tags"`
}

// With returns the needs of both.
func (n Needs) With(other Needs) Needs {
	return Needs{
		Root:       n.Root || other.Root,
		Namespaces: n.Namespaces || other.Namespaces,
		Apt:        union(n.Apt, other.Apt),
		Tools:      union(n.Tools, other.Tools),
		Inputs:     union(n.Inputs, other.Inputs),
		BinaryTags: union(n.BinaryTags, other.BinaryTags),
	}
}

func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// Declaration is the content of a suite.toml.
type Declaration struct {
	// Dir is the directory of the file, relative to the repository. Only Find sets it.
	Dir string `toml:"-"`
	Needs
	// Full has the further needs with the flag -full.
	Full Needs `toml:"full"`
	// Separate keeps the package out of the groups of unit tests. Those in tests/e2e always are.
	Separate bool `toml:"separate"`
	// Covers lists the directories and files whose changes the tests can notice, beyond what they import.
	Covers   []string  `toml:"covers"`
	Variants []Variant `toml:"variant"`
}

// Variant is one way to run a suite.
type Variant struct {
	Name    string   `toml:"name"`
	Tier    string   `toml:"tier"`
	Timeout Duration `toml:"timeout"`
	// Emulated allows a longer timeout, for tests that boot a machine without KVM.
	Emulated bool `toml:"emulated"`
	// Alone keeps other units from running at the same time.
	Alone bool `toml:"alone"`

	// Run, Skip, Tags and Race are the flags of "go test" with those names.
	Run  string   `toml:"run"`
	Skip string   `toml:"skip"`
	Tags []string `toml:"tags"`
	Race bool     `toml:"race"`
	// Args are flags of the test binary. In them and in Env, $ROOT is the repository.
	Args []string `toml:"args"`
	Env  []string `toml:"env"`

	// Apt, Tools and Inputs add to the suite's needs when the runner starts this variant.
	Apt    []string `toml:"apt"`
	Tools  []string `toml:"tools"`
	Inputs []string `toml:"inputs"`

	// Group makes the variant run the unit tests in and below these directories, apart from those in Except.
	Group  []string `toml:"group"`
	Except []string `toml:"except"`
	// Concurrent narrows a group to the packages that start goroutines.
	Concurrent bool `toml:"concurrent"`
	// Command runs in the suite's directory instead of "go test".
	Command []string `toml:"command"`
}

// Duration is written like "10m".
type Duration struct{ time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) (err error) {
	d.Duration, err = time.ParseDuration(string(text))
	return err
}

// NeedsOf returns everything that a variant needs.
func (d Declaration) NeedsOf(v Variant) Needs {
	needs := d.Needs.With(Needs{Apt: v.Apt, Tools: v.Tools, Inputs: v.Inputs})
	if slices.Contains(v.Args, "-full") {
		return needs.With(d.Full)
	}
	return needs
}

// IsSeparate reports whether the package runs only in its own variants.
func (d Declaration) IsSeparate() bool { return d.Separate || strings.HasPrefix(d.Dir, "tests/e2e/") }

// Load reads the declaration in a directory. The error is fs.ErrNotExist if there is none.
func Load(dir string) (Declaration, error) {
	var d Declaration
	file := filepath.Join(dir, FileName)
	text, err := os.ReadFile(file)
	if err != nil {
		return d, err
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&d)
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		return d, fmt.Errorf("%s has unknown keys:\n%s", file, unknown.String())
	}
	if err != nil {
		return d, fmt.Errorf("%s: %w", file, err)
	}
	for i, v := range d.Variants {
		if err := v.validate(d.Variants[:i]); err != nil {
			return d, fmt.Errorf("%s: variant %q: %w", file, v.Name, err)
		}
	}
	return d, nil
}

func (v Variant) validate(earlier []Variant) error {
	limit := maxTimeout
	if v.Emulated {
		limit = maxEmulatedTimeout
	}
	switch {
	case v.Name == "" || strings.ContainsAny(v.Name, " :|/"):
		return errors.New("the name must be one word")
	case slices.ContainsFunc(earlier, func(other Variant) bool { return other.Name == v.Name }):
		return errors.New("the name is used twice")
	case !slices.Contains([]string{TierTest, TierIntegration, TierE2E}, v.Tier):
		return fmt.Errorf("the tier must be %s, %s or %s", TierTest, TierIntegration, TierE2E)
	case v.Timeout.Duration <= 0 || v.Timeout.Duration > limit:
		return fmt.Errorf("it needs a timeout of at most %v; split longer tests into variants", limit)
	}
	return nil
}

// Find returns all declarations of a repository, ordered by directory.
func Find(root string) ([]Declaration, error) {
	var all []Declaration
	err := fs.WalkDir(os.DirFS(root), ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		name := entry.Name()
		if dir != "." && (strings.HasPrefix(name, ".") || name == "node_modules" || name == "testdata") {
			return fs.SkipDir
		}
		d, err := Load(filepath.Join(root, dir))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		d.Dir = dir
		all = append(all, d)
		return err
	})
	return all, err
}
