package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

const (
	exitFailed = 1
	exitUsage  = 2
)

type options struct {
	selection
	list, packages, table bool
	resume, missing       bool
	rerun                 bool
	jobs                  int
	budget                time.Duration
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the runner immediately
	root, err := process.Root()
	status := exitUsage
	if err == nil {
		status, err = run(ctx, root, os.Args[1:], os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
	}
	os.Exit(status)
}

func parseFlags(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("testrun", flag.ContinueOnError)
	flags.StringVar(&o.tier, "tier", "", "select the units of this `tier`: test, integration or e2e")
	flags.Func("only", "select the units whose names match this regular `expression`", func(text string) error {
		pattern, err := regexp.Compile(text)
		o.only = append(o.only, pattern)
		return err
	})
	flags.StringVar(&o.shard, "shard", "", "select part `I/N` of the units")
	flags.StringVar(&o.changed, "changed", "", "select what the changes since this `commit` can affect")
	flags.BoolVar(&o.resume, "resume", false, "skip units that have passed with the same inputs")
	flags.BoolVar(&o.missing, "missing", false, "skip units whose latest result is a pass, with any inputs")
	flags.DurationVar(&o.budget, "budget", 0, "run the stalest units that fit into a `time` such as 60m")
	flags.IntVar(&o.jobs, "jobs", max(2, runtime.NumCPU()/2), "how many units run at a time")
	flags.BoolVar(&o.rerun, "rerun", true, "run failed tests once more, to tell whether they are flaky")
	flags.BoolVar(&o.list, "list", false, "print the selected units and their latest results instead")
	flags.BoolVar(&o.packages, "packages", false, "print the packages that -changed affects instead")
	flags.BoolVar(&o.table, "table", false, "regenerate "+tableFile+" instead")
	err := flags.Parse(args)
	switch {
	case err != nil:
		return o, err
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q; select units with -only", flags.Arg(0))
	case o.jobs < 1 || o.budget < 0:
		return o, errors.New("-jobs must be at least 1, and -budget cannot be negative")
	case !slices.Contains([]string{"", suite.TierTest, suite.TierIntegration, suite.TierE2E}, o.tier):
		return o, errors.New("-tier must be test, integration or e2e")
	case o.packages && o.changed == "":
		return o, errors.New("-packages needs -changed")
	case o.tier == "" && o.only == nil && !o.list && !o.packages && !o.table:
		return o, errors.New("select units with -tier or -only; -list prints them all")
	}
	return o, nil
}

func run(ctx context.Context, root string, args []string, out io.Writer) (status int, err error) {
	o, err := parseFlags(args)
	if errors.Is(err, flag.ErrHelp) {
		return 0, nil
	}
	if err != nil {
		return exitUsage, err
	}
	repo, err := loadRepository(ctx, root)
	if err != nil {
		return exitUsage, err
	}
	if o.packages {
		affected, err := repo.changesSince(ctx, o.changed)
		if err != nil {
			return exitUsage, err
		}
		for _, dir := range affected.buildable() {
			fmt.Fprintln(out, "./"+dir)
		}
		return 0, nil
	}
	record, err := loadRecord(root, repo.units())
	if err == nil && o.table {
		err = record.writeTable()
	}
	if err != nil {
		return exitFailed, err
	}
	if o.table {
		return 0, nil
	}
	units, err := o.selection.apply(ctx, repo)
	if err != nil {
		return exitUsage, err
	}
	r := &runner{options: o, repo: repo, record: record, out: &printer{w: out}, installed: map[string]error{}}
	if units, err = r.plan(ctx, units); err != nil {
		return exitFailed, err
	}
	if o.list {
		r.printList(units)
		return 0, nil
	}
	if passed, err := r.runAll(ctx, units); !passed || err != nil {
		return exitFailed, err
	}
	return 0, nil
}
