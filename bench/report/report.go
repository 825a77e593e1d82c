package report

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// Report is one run of one benchmark.
type Report struct {
	// Name is the benchmark's, such as "dns"; it is the heading of its section.
	Name string
	// Setup says what ran against what, and on how busy a machine (Load).
	Setup []string
	// Columns and Rows are the figures.
	Columns []string
	Rows    [][]string
	// More are tables of other figures.
	More []Table
	// Goals are what the design asks for, judged.
	Goals []Goal
}

// Table is a table with a title.
type Table struct {
	Title   string
	Columns []string
	Rows    [][]string
}

// Goal is a ratio with its limit.
type Goal struct {
	What  string
	Value float64
	// Limit is the largest Value that passes, or the smallest when AtLeast is set.
	Limit   float64
	AtLeast bool
}

// Met reports whether the value keeps the limit.
func (g Goal) Met() bool {
	if g.AtLeast {
		return g.Value >= g.Limit
	}
	return g.Value <= g.Limit
}

// String is the goal as a line of a list.
func (g Goal) String() string {
	verdict, relation := "short", "<="
	if g.Met() {
		verdict = "pass"
	}
	if g.AtLeast {
		relation = ">="
	}
	return fmt.Sprintf("%s: %s: %.2f, wanted %s %.2f", verdict, g.What, g.Value, relation, g.Limit)
}

// Write prints the figures as Markdown.
func (r *Report) Write(w io.Writer) error {
	out := bufio.NewWriter(w)
	fmt.Fprintf(out, "- machine: %s, %d CPUs, %s\n", processor(), runtime.NumCPU(), runtime.Version())
	for _, line := range r.Setup {
		fmt.Fprintf(out, "- %s\n", line)
	}
	for _, t := range append([]Table{{Columns: r.Columns, Rows: r.Rows}}, r.More...) {
		t.write(out)
	}
	fmt.Fprintln(out)
	for _, g := range r.Goals {
		fmt.Fprintf(out, "- %s\n", g)
	}
	return out.Flush()
}

func (t Table) write(out io.Writer) {
	if len(t.Rows) == 0 {
		return
	}
	if t.Title != "" {
		fmt.Fprintf(out, "\n%s:\n", t.Title)
	}
	fmt.Fprintf(out, "\n| %s |\n|%s\n", strings.Join(t.Columns, " | "), strings.Repeat("---|", len(t.Columns)))
	for _, row := range t.Rows {
		fmt.Fprintf(out, "| %s |\n", strings.Join(row, " | "))
	}
}

// Page is the file with the figures of all benchmarks, in the directory that Publish is given.
const Page = "details.md"

// Publish prints the figures to standard output and, when dir is not empty, puts them into the page there, in the
// place of those of an earlier run.
func (r *Report) Publish(dir string) error {
	var figures strings.Builder
	if err := r.Write(&figures); err != nil {
		return err
	}
	if _, err := fmt.Printf("## %s\n\n%s", r.Name, figures.String()); err != nil || dir == "" {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	path := filepath.Join(dir, Page)
	page, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		page, err = []byte("# Measured figures\n"), nil
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(replace(string(page), r.Name, figures.String())), 0o644)
}

// replace puts the figures between the comments of the benchmark. What people have written around them stays. A page
// without these comments gets a section at its end.
func replace(page, name, figures string) string {
	first, last := "<!-- "+name+": written by make bench -->\n", "<!-- "+name+" end -->\n"
	before, rest, found := strings.Cut(page, first)
	_, after, ended := strings.Cut(rest, last)
	if !found || !ended {
		before, after = strings.TrimRight(page, "\n")+"\n\n## "+name+"\n\n", ""
	}
	return before + first + figures + last + after
}

// Load says how busy the machine has been for the last 1, 5 and 15 minutes, for a line of Setup that is
// made before anything is started: figures of a busy machine are worse, and more so in their tails.
func Load() string {
	text, err := os.ReadFile("/proc/loadavg")
	fields := strings.Fields(string(text))
	if err != nil || len(fields) < 3 {
		return "load of the machine before the run: not known"
	}
	return "load of the machine before the run: " + strings.Join(fields[:3], ", ")
}

// processor is the machine's model name, as far as Linux tells.
func processor() string {
	info, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return runtime.GOARCH
	}
	for line := range strings.SplitSeq(string(info), "\n") {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return runtime.GOARCH
}
