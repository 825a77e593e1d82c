//go:build linux

package linux

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/cable"
)

// Plug implements netdriver.Driver.
func (d *Driver) Plug(_ context.Context, vpc *netdriver.VPC, port *netdriver.Port, namespace, name string) error {
	subnet := vpc.Subnet(port.Subnet)
	if subnet == nil {
		return fmt.Errorf("plug %s: %w: its subnet %s is missing", port.ID, netdriver.ErrNotApplied, port.Subnet)
	}
	err := cable.Plug(d.host.nl, subnet, port, cable.LinkLocal(hardwareAddr("router")), namespace, name)
	if errors.Is(err, netdriver.ErrNotApplied) {
		return errors.Join(err, d.unplug(vpc.ID, port.ID))
	}
	return err
}

// unplug removes a cable whose other end is with an earlier guest, so that the next plan makes a new one.
func (d *Driver) unplug(vpc, port string) error {
	d.have = nil
	s, err := d.space(vpc)
	if err != nil {
		return err
	}
	return removeItem(s.nl, item{key: key{vpc, kindLink, device(portPrefix, port)}})
}
