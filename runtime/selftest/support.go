package selftest

import (
	"cmp"
	"errors"
	"runtime"
	"slices"

	"github.com/mulgadc/spinifex/runtime/node"
)

// The methods here return nil if a check should be tried on the node, an error of skip if the node is not set up for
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

func (t *target) runsInstances() error {
	if err := t.hasAgent(); err != nil {
		return err
	}
	if len(t.agent.Drivers) == 0 {
		return skip("%s", t.agent.Fault)
	}
	return nil
}

func (t *target) runsFunctions() error {
	if err := t.runsInstances(); err != nil {
		return err
	}
	if driver := t.agent.Drivers[0]; driver != "container" {
		return skip("machines.driver is %s", driver)
	}
	return nil
}

func (t *target) runsTasks() error { return t.runsFunctions() }

func (t *target) opensEncryptedVolumes() error {
	if err := t.runsInstances(); err != nil {
		return err
	}
	if t.agent.Encryption == "" {
		return skip("%s", cmp.Or(t.agent.EncryptionFault, "the node runs an earlier release"))
	}
	return nil
}
