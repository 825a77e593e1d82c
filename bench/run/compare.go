package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/bench/report"
)

// tolerance is how much worse than the release's a figure may be.
const tolerance = 0.10

// comparison has each version's best figures, by name. Noise mostly makes a figure worse.
type comparison map[version]map[string]report.Figure

// worseBy returns the fraction of base by which a figure is worse. It is infinite for a cost that was zero.
func worseBy(f, base report.Figure) float64 {
	if f.Value == base.Value {
		return 0
	}
	change := (f.Value - base.Value) / base.Value
	if f.HigherIsBetter {
		return -change
	}
	return change
}

func (c comparison) add(v version, figures []report.Figure) {
	if c[v] == nil {
		c[v] = map[string]report.Figure{}
	}
	for _, f := range figures {
		if best, found := c[v][f.Name]; !found || worseBy(f, best) < 0 {
			c[v][f.Name] = f
		}
	}
}

// names returns the figures that both versions have, and those that only this tree has.
func (c comparison) names() (common, added []string) {
	for _, name := range slices.Sorted(maps.Keys(c[thisTree])) {
		if _, found := c[lastRelease][name]; found {
			common = append(common, name)
		} else {
			added = append(added, name)
		}
	}
	return common, added
}

func (c comparison) row(name string) (text string, worse float64) {
	current, release := c[thisTree][name], c[lastRelease][name]
	worse = worseBy(current, release)
	change := fmt.Sprintf("%.1f%% worse", 100*worse)
	if worse < 0 {
		change = fmt.Sprintf("%.1f%% better", -100*worse)
	}
	return fmt.Sprintf("%s: %.5g, was %.5g (%s)", name, current.Value, release.Value, change), worse
}

func (c comparison) print(out io.Writer) {
	fmt.Fprintln(out, "\nBeside the last release:")
	common, _ := c.names()
	for _, name := range common {
		text, _ := c.row(name)
		fmt.Fprintln(out, "-", text)
	}
}

func (c comparison) notes() []string {
	common, added := c.names()
	notes := []string{fmt.Sprint("figures compared: ", len(common))}
	for _, name := range added {
		notes = append(notes, "not measured for the last release: "+name)
	}
	return notes
}

// check returns an error with a line for each figure beyond the tolerance.
func (c comparison) check() error {
	common, _ := c.names()
	if len(common) == 0 {
		return errors.New("the two versions have no tracked figure in common")
	}
	var errs []error
	for _, name := range common {
		if text, worse := c.row(name); worse > tolerance {
			errs = append(errs, errors.New(text))
		}
	}
	return errors.Join(errs...)
}
