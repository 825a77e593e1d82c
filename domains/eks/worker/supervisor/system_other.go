//go:build !linux

package supervisor

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/domains/eks/worker"
)

var errNotLinux = errors.New("a Kubernetes node requires Linux")

func prepareSystem() error { return errNotLinux }

func configureSystem(context.Context, *worker.Config) (int, error) { return 0, errNotLinux }

func hostProcessors() int64 { return 0 }

func prepareVolumes(context.Context) error { return errNotLinux }

func volumeSizes() map[string]int64 { return nil }
