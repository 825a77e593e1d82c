package vpcd

import (
	"github.com/mulgadc/spinifex/providers/netdriver/neighbor"
	"github.com/mulgadc/spinifex/providers/netdriver/none"
)

// hasGuests reports whether the driver carries guests' traffic. Otherwise the host's neighbor tables are irrelevant.
func (r *Role) hasGuests() bool {
	_, apiOnly := r.driver.(none.Driver)
	return !apiOnly
}

// raiseNeighborLimits makes room for the guests in the host's neighbor tables. The doctor reports limits that stay low.
func (r *Role) raiseNeighborLimits() {
	if !r.hasGuests() {
		return
	}
	raised, err := neighbor.Raise(neighbor.SettingsDir)
	if err != nil {
		r.log.Warn("cannot raise the limits of the kernel's neighbor tables", "error", err)
	} else if raised {
		r.log.Info("raised the limits of the kernel's neighbor tables", "entries", neighbor.HardLimit)
	}
}

// NeighborLimits returns the current limits of the host's neighbor tables, or nil if they are irrelevant or unknown.
func (r *Role) NeighborLimits() neighbor.Limits {
	if !r.hasGuests() {
		return nil
	}
	limits, err := neighbor.Read(neighbor.SettingsDir)
	if err != nil {
		r.log.Debug("cannot read the limits of the kernel's neighbor tables", "error", err)
	}
	return limits
}
