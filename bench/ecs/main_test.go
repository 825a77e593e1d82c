//go:build linux

package ecs

import (
	"flag"
	"testing"

	"github.com/mulgadc/spinifex/internal/cloud"
)

var (
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	binary string
)

func TestMain(m *testing.M) { cloud.Main(m, &binary) }
