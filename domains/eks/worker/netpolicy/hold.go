package netpolicy

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// holdTable exists while the rules are out of date.
const holdTable = "eks-policy-hold"

// holdCommands close the pods' links except those in a list. They go by link, because a new pod can have the address,
// and so the rules, of an old one. The kubelet's probes are dropped too, so that such a pod does not become ready.
const holdCommands = `table ip ` + holdTable + ` {
	chain from-pods { type filter hook prerouting priority -10; iifname "%[1]s*" iif != { %[2]s } drop; }
	chain to-pods { type filter hook postrouting priority -10; oifname "%[1]s*" oif != { %[2]s } drop; }
}
`

// guard runs an update of the rules. From a failure until the next success, pods that started after the last success
// have no network, since nobody knows which policies select them. The others keep their last rules.
func (e *Enforcer) guard(podDevices string, update func() error) error {
	links, err := e.links()
	if err != nil {
		return fmt.Errorf("list the node's links: %w", err)
	}
	if e.vetted == nil { // the pods that ran before enforcement was turned on
		e.vetted = links
	}
	if err := update(); err != nil {
		return errors.Join(err, e.hold(podDevices))
	}
	if e.holding {
		if err := e.nft(deleteTable(holdTable)); err != nil {
			return err
		}
		e.holding = false
	}
	e.vetted = links
	return nil
}

func (e *Enforcer) hold(podDevices string) error {
	if e.holding {
		return nil
	}
	var indexes []string // never empty: there is a loopback device
	for _, link := range e.vetted {
		indexes = append(indexes, strconv.Itoa(link.Index))
	}
	e.cleared = false
	err := e.nft(deleteTable(holdTable) + fmt.Sprintf(holdCommands, podDevices, strings.Join(indexes, ", ")))
	e.holding = err == nil
	return err
}
