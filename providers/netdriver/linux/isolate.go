//go:build linux

package linux

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// StopSending removes the forwarding entries that lead the VPCs' traffic to other hosts. It needs neither the desired
// state nor nftables. The next plan for a host that is not isolated restores them.
func (d *Driver) StopSending() error {
	d.have = nil
	ids, err := d.spacesThere()
	for _, id := range ids {
		if failure := d.removeForwarding(id); failure != nil {
			err = errors.Join(err, fmt.Errorf("remove the forwarding entries of %s: %w", id, failure))
		}
	}
	return err
}

func (d *Driver) removeForwarding(vpc string) error {
	s, err := d.space(vpc)
	if err != nil {
		return err
	}
	index, err := linkIndex(s.nl, tunnelDevice)
	if err != nil {
		return ignoreNoLink(err)
	}
	entries, err := s.nl.NeighList(index, unix.AF_BRIDGE)
	have := state{}
	observeNeighs(entries, vpc, map[int]string{index: tunnelDevice}, have)
	for _, entry := range have {
		err = errors.Join(err, removeItem(s.nl, entry))
	}
	return err
}
