//go:build linux

package ecs

import (
	"context"
	"flag"
	"testing"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

var (
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	binary string
)

func TestMain(m *testing.M) {
	cloud.Main(m, &binary, cloud.Setup(func(ctx context.Context, _ string) error {
		_, err := process.BaselineBinary(ctx) // the namespaces cannot download its modules
		return err
	}))
}
