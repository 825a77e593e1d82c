package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/daemon"
	"github.com/mulgadc/spinifex/runtime/roles/agent"
)

// The exit statuses.
const (
	exitDone   = 0
	exitFailed = 1
	exitUsage  = 2
	exitLess   = 3   // it works, and something is missing
	exitSignal = 130 // a second signal did not wait for the stop to end
)

// failure is an error of the work itself; every other error that a command returns is one of its
// usage or configuration.
type failure struct{ error }

func (f *failure) Unwrap() error { return f.error }

// failed marks an error of the work itself. failed(nil) is nil.
func failed(err error) error {
	if err == nil {
		return nil
	}
	return &failure{err}
}

// degraded is the error of a look at what works while something is missing.
type degraded struct{ error }

func main() {
	agent.RunShim()
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		first := <-signals
		cancel(fmt.Errorf("%s signal received", first))
		second := <-signals
		fmt.Fprintln(os.Stderr, "spinifex: ended by a second signal:", second)
		os.Exit(exitSignal)
	}()
	superviseKubernetesNode(ctx)
	prepareKubernetesContainer(ctx)
	superviseControlPlane(ctx)
	superviseBalancer(ctx)
	os.Exit(run(ctx, os.Args[1:], os.Environ(), os.Stdout, os.Stderr))
}

// run is main without the process around it; it returns the exit status.
func run(ctx context.Context, args, environ []string, stdout, stderr io.Writer) int {
	root := newRoot(&app{environ: environ, host: thisHost(), stdout: stdout, stderr: stderr})
	if slices.Equal(args, []string{daemon.SupervisorCommand}) { // for machines, so in no list of commands
		root.AddCommand(&cobra.Command{Use: args[0], RunE: func(*cobra.Command, []string) error {
			return failed(daemon.SuperviseDatabase(ctx, slog.New(slog.NewTextHandler(stderr, nil))))
		}})
	}
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitDone
	}
	fmt.Fprintln(stderr, "spinifex:", err)
	if kvstore.Away(err) {
		fmt.Fprintln(stderr, "spinifex: as a rule half of the nodes or more are down, or their disks full: spinifex doctor says which")
	}
	if _, ok := errors.AsType[*degraded](err); ok {
		return exitLess
	}
	if _, ok := errors.AsType[*failure](err); ok {
		return exitFailed
	}
	return exitUsage
}
