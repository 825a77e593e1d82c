package report

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Report is one run of one benchmark.
type Report struct {
	// Name is the benchmark's, such as "dns"; it is the heading of its section.
	Name string
	// Setup says what ran against what.
	Setup []string
	// Columns and Rows are the figures.
	Columns []string
	Rows    [][]string
	// More are tables of other figures.
	More []Table `json:",omitempty"`
	// Goals are the design's targets. They are only printed.
	Goals []Goal `json:"-"`
	// Tracked are the product's own figures, which "make bench" can compare with a release's.
	Tracked []Figure `json:",omitempty"`
}

// Figure is a measurement whose name is the same in every run, and unique in its report.
type Figure struct {
	Name           string
	Value          float64
	HigherIsBetter bool
}

// Rate tracks a figure that should not fall.
func (r *Report) Rate(name string, value float64) {
	r.Tracked = append(r.Tracked, Figure{Name: name, Value: value, HigherIsBetter: true})
}

// Cost tracks a figure that should not rise.
func (r *Report) Cost(name string, value float64) {
	r.Tracked = append(r.Tracked, Figure{Name: name, Value: value})
}

// Time tracks a duration that should not rise.
func (r *Report) Time(name string, d time.Duration) { r.Cost(name+", ms", d.Seconds()*1000) }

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

// Tables returns the main table and the others.
func (r *Report) Tables() []Table {
	return append([]Table{{Columns: r.Columns, Rows: r.Rows}}, r.More...)
}

// Markdown returns the setup and the tables.
func (r *Report) Markdown() string {
	var out strings.Builder
	for _, line := range r.Setup {
		fmt.Fprintf(&out, "- %s\n", line)
	}
	for _, t := range r.Tables() {
		t.write(&out)
	}
	return out.String()
}

func (t Table) write(out *strings.Builder) {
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

// Publish prints the figures and the goals. If dir is not empty, it also saves the report there for Read.
func (r *Report) Publish(dir string) error {
	fmt.Printf("## %s\n\n%s\n", r.Name, r.Markdown())
	for _, g := range r.Goals {
		fmt.Printf("- %s\n", g)
	}
	if dir == "" {
		return nil
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, r.Name+".json"), text, 0o644)
}

// Read returns a report that Publish has saved.
func Read(dir, name string) (Report, error) {
	var r Report
	text, err := os.ReadFile(filepath.Join(dir, name+".json"))
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}
