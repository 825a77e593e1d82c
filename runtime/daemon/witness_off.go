//go:build !fault || !linux

package daemon

// startWitnesses does nothing in a build without the fault tag.
func (p *process) startWitnesses(*group) {}
