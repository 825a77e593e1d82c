package container

import (
	"path/filepath"

	"github.com/mulgadc/spinifex/providers/container/shim"
)

// In returns a driver for another directory that uses the same programs and the same containerd. The IDs of its
// machines must differ from those of d.
func (d *Driver) In(dir string) (*Driver, error) {
	set, err := shim.NewSet(filepath.Join(dir, "machines"))
	if err != nil {
		return nil, err
	}
	return &Driver{
		set:        set,
		runc:       d.runc.In(dir),
		nsenter:    d.nsenter,
		helpers:    filepath.Join(dir, "helpers"),
		containerd: d.containerd,
	}, nil
}
