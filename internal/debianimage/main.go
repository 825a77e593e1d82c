// Command debianimage writes the image of "spinifex images build debian" to a file, for tests whose clouds have no way to
// a package source. For that reason the image also has the packages that those tests would install.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/mulgadc/spinifex/providers/machine/image"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "debianimage:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: debianimage FILE")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	f, err := os.Create(args[0] + ".part")
	if err != nil {
		return err
	}
	o := image.Options{Progress: func(p image.Progress) { fmt.Fprintln(os.Stderr, p.Step) }}
	debian := image.Debian{Mirror: os.Getenv("DEBIAN_MIRROR"), Packages: []string{"docker.io", "busybox-static"}}
	_, err = image.BuildDebian(ctx, f, debian, o)
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), args[0])
}
