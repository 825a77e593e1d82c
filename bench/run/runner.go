package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/bench/quiet"
	"github.com/mulgadc/spinifex/bench/report"
)

// version is one side of a comparison.
type version string

const (
	thisTree    version = "this tree"
	lastRelease version = "the last release"
)

// measurement is one run of a benchmark.
type measurement struct {
	report report.Report
	load   quiet.Load
}

// runner decides what is measured, published and reported.
type runner struct {
	options
	out     io.Writer
	build   func(context.Context, benchmark, version) error
	measure func(context.Context, benchmark, version) (measurement, error)
	save    func(benchmark, measurement) error
}

// outcome is a benchmark's part of the summary.
type outcome struct {
	notes []string
	err   error
	// releaseErr is a failure to build the release, which does not prevent measuring this tree.
	releaseErr error
}

// runAll builds everything first, so that the measurements follow each other without a pause.
func (r *runner) runAll(ctx context.Context, selected []benchmark) error {
	if len(selected) == 0 {
		return errors.New("all selected benchmarks were skipped")
	}
	outcomes := make([]outcome, len(selected))
	for i, b := range selected {
		outcomes[i].err = r.build(ctx, b, thisTree)
		if r.compare && b.notCompared() == "" {
			outcomes[i].releaseErr = r.build(ctx, b, lastRelease)
		}
	}
	var summary strings.Builder
	var failed []string
	for i, b := range selected {
		o := &outcomes[i]
		began := time.Now()
		if o.err == nil && !r.prepare {
			o.err = r.runOne(ctx, b, o)
		}
		status := "ok"
		if err := errors.Join(o.err, o.releaseErr); err != nil {
			status = "FAIL"
			failed = append(failed, b.id)
			o.notes = append(o.notes, strings.Split(err.Error(), "\n")...)
		}
		text := fmt.Sprintf("%-4s %s (%s)\n", status, b.id, time.Since(began).Round(time.Second))
		for _, note := range o.notes {
			text += "       " + note + "\n"
		}
		fmt.Fprint(r.out, text)
		summary.WriteString(text)
	}
	fmt.Fprintf(r.out, "\n=== summary\n%s", &summary)
	if len(failed) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(failed, " "))
	}
	return nil
}

func (r *runner) runOne(ctx context.Context, b benchmark, o *outcome) error {
	first, err := r.measureQuietly(ctx, b, thisTree)
	if err != nil {
		return err
	}
	if r.outDir != "" { // always the first run, because the best of several would flatter the product
		if err := r.save(b, first); err != nil {
			return err
		}
		o.notes = append(o.notes, "saved in "+r.outDir)
	}
	if !r.compare || o.releaseErr != nil {
		return nil
	}
	if reason := b.notCompared(); reason != "" {
		o.notes = append(o.notes, reason)
		return nil
	}
	c := comparison{}
	c.add(thisTree, first.report.Tracked)
	err = r.complete(ctx, b, c)
	if len(c[lastRelease]) == 0 && err != nil {
		return err
	}
	c.print(r.out)
	o.notes = append(o.notes, c.notes()...)
	return errors.Join(err, c.check())
}

// complete measures the release, and then both versions again while a figure is worse.
func (r *runner) complete(ctx context.Context, b benchmark, c comparison) error {
	order := []version{lastRelease}
	for repeats := 0; ; repeats++ {
		for _, v := range order {
			m, err := r.measureQuietly(ctx, b, v)
			if err != nil {
				return err
			}
			c.add(v, m.report.Tracked)
		}
		if c.check() == nil || repeats >= r.repeat {
			return nil
		}
		order = []version{lastRelease, thisTree} // the reverse order cancels a drift
	}
}

func (r *runner) measureQuietly(ctx context.Context, b benchmark, v version) (measurement, error) {
	fmt.Fprintf(r.out, "\n=== %s, %s\n", b.id, v)
	m, err := r.measure(ctx, b, v)
	if err == nil {
		err = m.load.Check()
	}
	if err != nil {
		return m, fmt.Errorf("no valid measurement of %s: %w", v, err)
	}
	return m, nil
}
