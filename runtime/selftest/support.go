package selftest

import (
	"cmp"
	"errors"
	"runtime"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/runtime/node"
)

// The functions here return nil if a check should be tried on the node, an error of skip if the node is not set up for
// it, and any other error if it is set up but known to be broken.

func (t *target) hasAgent() error {
	switch {
	case t.agent == nil && !slices.Contains(t.Roles, string(node.RoleAgent)):
		return skip("the node does not run the role agent")
	case t.agent == nil || t.agent.Unreachable:
		return withRemedy(errors.New("the node's agent sends no heartbeat"), "start the agent; "+seeLog)
	case t.agent.Arch != runtime.GOARCH:
		return skip("the node's architecture is %s: run spinifex selftest on such a node", t.agent.Arch)
	}
	return nil
}

// verdict interprets what the node's agent has found out about its host.
func (t *target) verdict(checks ...machinesapi.Check) error {
	for _, c := range checks {
		switch c.State {
		case machinesapi.CheckNotSetUp:
			return skip("%s", c.Cause)
		case machinesapi.CheckBroken:
			return hostFault(c)
		}
	}
	if len(t.agent.Drivers) == 0 { // an earlier release reports no checks
		return skip("%s", t.agent.Fault)
	}
	return nil
}

func hostFault(c machinesapi.Check) error {
	return withRemedy(errors.New("the node "+c.Failure()), cmp.Or(c.Remedy, seeLog))
}

func (t *target) runsInstances(hasCeph bool) error {
	if err := t.hasAgent(); err != nil {
		return err
	}
	if len(t.agent.Drivers) == 0 {
		return t.verdict(t.agent.Check(machinesapi.WorkInstances))
	}
	if err := t.verdict(t.agent.MachineChecks("")...); err != nil {
		return err
	}
	// With Ceph every root volume is replicated, so a missing package is a fault too.
	if replicated := t.agent.Check(machinesapi.WorkReplicated); hasCeph && t.verdict(replicated) != nil {
		return hostFault(replicated)
	}
	return nil
}

// runsContainers is for tasks and functions.
func (t *target) runsContainers(work machinesapi.Work) error {
	if err := t.hasAgent(); err != nil {
		return err
	}
	if err := t.verdict(t.agent.Check(work)); err != nil {
		return err
	}
	if driver := t.agent.Drivers[0]; driver != "container" {
		return skip("machines.driver is %s", driver)
	}
	return nil
}

func (t *target) opensEncryptedVolumes(hasCeph bool) error {
	if err := t.runsInstances(hasCeph); err != nil {
		return err
	}
	if err := t.verdict(t.agent.Check(machinesapi.WorkEncrypted)); err != nil {
		return err
	}
	if t.agent.Encryption == "" {
		return skip("%s", cmp.Or(t.agent.EncryptionFault, "the node runs a version before 0.3"))
	}
	return nil
}
