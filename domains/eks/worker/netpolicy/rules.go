package netpolicy

import (
	"fmt"
	"slices"
	"strings"
)

const (
	// tableName stands for the table's name in commands.
	tableName = "$TABLE"
	// elementsPerCommand keeps one command well below maxTransaction.
	elementsPerCommand = 200
)

// protocolNumber avoids names, which nft may look up in /etc/protocols. It returns the reserved number 255 for others.
func protocolNumber(protocol string) int {
	switch protocol {
	case "TCP":
		return 6
	case "UDP":
		return 17
	case "SCTP":
		return 132
	}
	return 255
}

// ruleWriter collects nft commands. Each refers only to what earlier ones have created, and none has text that a user
// wrote.
type ruleWriter struct {
	commands []string
	sets     map[string]string // names by content
}

// commands returns the nft commands that fill an empty table with the chains that hookCommands jump to.
func (p *planner) commands() []string {
	w := &ruleWriter{sets: map[string]string{}}
	outbound := p.isolations(egress)
	w.filter("egress", "saddr", "daddr", outbound)
	w.filter("ingress", "daddr", "saddr", p.isolations(ingress))
	w.entryChain("services")
	for _, isolated := range outbound {
		for _, s := range p.node.Services {
			if !slices.ContainsFunc(isolated.permits, func(one permit) bool { return one.allows(s) }) {
				w.add("rule", "check-services ip saddr %s ip daddr %s meta l4proto %d th dport %d drop",
					isolated.address, s.Listener.Addr(), protocolNumber(s.Protocol), s.Listener.Port())
			}
		}
	}
	return w.commands
}

func (w *ruleWriter) add(kind, format string, args ...any) {
	w.commands = append(w.commands, "add "+kind+" ip "+tableName+" "+fmt.Sprintf(format, args...))
}

func (w *ruleWriter) entryChain(name string) {
	w.add("chain", "check-%s", name)
	w.add("rule", "check-%s ct state established,related accept", name)
}

// filter writes the chains of one direction. own and remote are the header fields of the local pod and of its peer.
func (w *ruleWriter) filter(name, own, remote string, all []isolation) {
	w.entryChain(name)
	for _, isolated := range all {
		chain := fmt.Sprintf("%s-%s", name, isolated.address)
		w.add("chain", "%s", chain)
		for _, one := range isolated.permits {
			match := fmt.Sprintf("ip %s %s", remote, w.operand(one.peers))
			if one.protocol != "" {
				match += fmt.Sprintf(" meta l4proto %d th dport %d", protocolNumber(one.protocol), one.first)
			}
			if one.last > one.first {
				match += fmt.Sprintf("-%d", one.last)
			}
			w.add("rule", "%s %s accept", chain, match)
		}
		w.add("rule", "%s drop", chain)
		w.add("rule", "check-%s ip %s %s jump %s", name, own, isolated.address, chain)
	}
}

// operand returns a range, or the name of a set that it creates on first use.
func (w *ruleWriter) operand(peers addresses) string {
	var elements []string
	for _, s := range peers {
		elements = append(elements, s.String())
	}
	content := strings.Join(elements, ",")
	if len(elements) == 1 {
		return content
	}
	if w.sets[content] == "" {
		name := fmt.Sprint("peers-", len(w.sets))
		w.sets[content] = name
		w.add("set", "%s { type ipv4_addr; flags interval; }", name)
		for part := range slices.Chunk(elements, elementsPerCommand) {
			w.add("element", "%s { %s }", name, strings.Join(part, ", "))
		}
	}
	return "@" + w.sets[content]
}

// hookCommands put a filled table into force. The hooks run after kube-proxy has replaced a Service's address with a
// pod's, and before any source address is translated. A packet between two local pods must pass both directions.
const hookCommands = `table ip $TABLE {
	chain forward-egress { type filter hook forward priority 10; jump check-egress; }
	chain forward-ingress { type filter hook forward priority 11; jump check-ingress; }
	chain input { type filter hook input priority 10; jump check-services; }
}
`
