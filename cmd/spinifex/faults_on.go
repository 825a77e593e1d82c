//go:build fault && linux

package main

import (
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/fault/inject"
)

func enableFaults() { fault.Install(inject.Injector{}) }
