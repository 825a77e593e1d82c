// Package none is the network driver "none", for machines without privileges: the API works, and no packet
// flows. It has no capability, so that what needs packets says that it has none.
package none

import (
	"context"
	"errors"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// Driver is the driver "none".
type Driver struct{}

// Name implements netdriver.Driver.
func (Driver) Name() string { return "none" }

// Capabilities implements netdriver.Driver.
func (Driver) Capabilities() netdriver.Capabilities { return nil }

// Plan implements netdriver.Driver; there is never anything to do.
func (Driver) Plan(context.Context, *netdriver.Host, netdriver.PlanOptions) ([]netdriver.Action, error) {
	return nil, nil
}

// Apply implements netdriver.Driver.
func (Driver) Apply(context.Context, []netdriver.Action) error { return nil }

// Plug implements netdriver.Driver. It always fails.
func (Driver) Plug(context.Context, *netdriver.VPC, *netdriver.Port, string, string) error {
	return errors.New("this node does not provide networking: network.driver is none")
}

// Close implements netdriver.Driver.
func (Driver) Close() error { return nil }
