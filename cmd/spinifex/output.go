package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
)

// print writes a result as JSON, or as text by calling text. It records the command's audit event first, so that no
// secret is printed without a trace.
func (a *app) print(value any, text func(w io.Writer)) error {
	a.endEvent(nil)
	if a.output == "json" {
		encoder := json.NewEncoder(a.stdout)
		encoder.SetIndent("", "  ")
		return failed(encoder.Encode(value))
	}
	text(a.stdout)
	return nil
}

// table writes aligned columns; the first row is the heading. It replaces unprintable characters, so that untrusted
// text cannot move the cursor or add a row.
func table(w io.Writer, rows [][]string) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = strings.Map(func(r rune) rune {
				if unicode.IsPrint(r) {
					return r
				}
				return unicode.ReplacementChar
			}, cell)
		}
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	_ = t.Flush() // there is nowhere to report a closed output
}

// listing writes a table, or the line nothing if it has only a heading.
func listing(w io.Writer, rows [][]string, nothing string) {
	if len(rows) == 1 {
		fmt.Fprintln(w, nothing)
		return
	}
	table(w, rows)
}

// millis formats milliseconds as seconds, with one decimal below a minute.
func millis(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	if d < time.Minute {
		return fmt.Sprintf("%.1fs", d.Seconds())
	}
	return d.Round(time.Second).String()
}

// say prints a progress message or a warning to stderr.
func (a *app) say(step string) { fmt.Fprintf(a.stderr, "spinifex: %s\n", step) }
