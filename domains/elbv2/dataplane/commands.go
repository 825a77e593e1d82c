package dataplane

import (
	"maps"
	"slices"
	"strings"
)

// RuntimeCommand is one command of HAProxy's runtime API.
type RuntimeCommand struct {
	Text string
	// Success is a part of the reply when it has worked; with "" the reply must be empty.
	Success string
}

// maxRemoved is how many removed servers a worker keeps, disabled, before a reload drops them. HAProxy refuses to
// delete one that still has an idle connection.
const maxRemoved = 256

// Commands lead a worker from what it has to what is wanted, and return what it has then. That is nil if only a reload
// will do. Servers are enabled before others are disabled, so a group is never empty in between.
func Commands(has, want *Rendering) (commands []RuntimeCommand, then *Rendering) {
	if has == nil || has.shape != want.shape || len(has.servers) > len(want.servers)+maxRemoved {
		return nil, nil
	}
	then = new(*want)
	then.servers = maps.Clone(want.servers)
	for name, old := range has.servers {
		if _, stays := want.servers[name]; !stays {
			then.servers[name] = server{options: old.options, closed: old.closed || old.closeRemoved}
		}
	}
	var last []RuntimeCommand
	for _, name := range slices.Sorted(maps.Keys(then.servers)) {
		s := then.servers[name]
		old, known := has.servers[name]
		if !known {
			commands = append(commands, RuntimeCommand{"add server " + name + " " + s.options, "New server registered"})
			if s.checked { // the check of a server that is added at run time starts disabled
				commands = append(commands, RuntimeCommand{Text: "enable health " + name})
			}
		} else if old.options != s.options {
			return nil, nil
		}
		if s.enabled && !old.enabled {
			commands = append(commands, RuntimeCommand{Text: "enable server " + name})
		}
		if old.enabled && !s.enabled {
			last = append(last, RuntimeCommand{Text: "disable server " + name})
		}
		if s.closed && !old.closed {
			last = append(last, RuntimeCommand{Text: "shutdown sessions server " + name})
		}
	}
	for _, rule := range slices.Sorted(maps.Keys(want.weights)) {
		if bounds := want.weights[rule]; bounds != has.weights[rule] {
			commands = append(commands, RuntimeCommand{Text: "set map " + weightsFile + " " + rule + " " + bounds})
		}
	}
	for _, file := range slices.Sorted(maps.Keys(want.certificates)) {
		if pem := want.certificates[file]; pem != has.certificates[file] {
			// An empty line would end the payload, and what follows would be a command.
			lines := strings.FieldsFunc(pem, func(c rune) bool { return c == '\n' || c == '\r' })
			commands = append(commands,
				RuntimeCommand{"set ssl cert " + file + " <<\n" + strings.Join(lines, "\n") + "\n", "Transaction"},
				RuntimeCommand{"commit ssl cert " + file, "Success"})
		}
	}
	return append(commands, last...), then
}
