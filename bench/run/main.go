package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/internal/process"
)

type options struct {
	list, prepare, compare bool
	repeat                 int
	wait, longest          time.Duration
	outDir, mirror         string
}

func main() {
	var o options
	flag.BoolVar(&o.list, "list", false, "list the benchmarks with their estimated durations")
	flag.BoolVar(&o.prepare, "prepare", false, "only install and build, which needs no quiet machine")
	flag.BoolVar(&o.compare, "compare", false, "also measure the last release, and fail for figures over 10% worse")
	flag.StringVar(&o.outDir, "out", "", "save the figures in this `directory`; "+resultsDir+" publishes them")
	flag.IntVar(&o.repeat, "repeat", 1, "how often to measure both versions again while a figure is worse")
	flag.DurationVar(&o.wait, "wait", 10*time.Minute, "how long the whole run may wait for a quiet machine")
	flag.DurationVar(&o.longest, "max", time.Hour, "skip benchmarks that are estimated to take longer")
	flag.StringVar(&o.mirror, "mirror", "", "the `URL` that has /debian and /debian-security, for the suite images")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, names []string) error {
	selected, err := selectBenchmarks(names)
	if err != nil {
		return err
	}
	selected = slices.DeleteFunc(selected, func(b benchmark) bool {
		reason := o.skipReason(b)
		if reason != "" {
			fmt.Printf("%-28s %7s  skipped: %s\n", b.id, b.estimate(), reason)
		}
		return reason != ""
	})
	o.printPlan(selected)
	if o.list {
		return nil
	}
	root, err := process.Root()
	if err != nil {
		return err
	}
	h := newHost(root, o)
	r := runner{options: o, out: os.Stdout, build: h.build, measure: h.measure, save: h.save}
	return r.runAll(ctx, selected)
}

func (o options) skipReason(b benchmark) string {
	if b.needsMirror && o.mirror == "" {
		return "it needs -mirror"
	}
	if b.estimate() > o.longest {
		return "it takes longer than -max"
	}
	return ""
}

func (o options) printPlan(selected []benchmark) {
	var total time.Duration
	for _, b := range selected {
		estimate := b.estimate()
		note := ""
		if o.compare {
			note = b.notCompared()
			if note == "" {
				estimate *= 2
			}
		}
		total += estimate
		fmt.Println(strings.TrimSpace(fmt.Sprintf("%-28s %7s  %s", b.id, estimate, note)))
	}
	fmt.Printf("about %s on two cores, without builds and repeats\n", total)
}
