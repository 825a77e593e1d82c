//go:build linux

package linux

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIptablesCommands(t *testing.T) {
	const (
		create = ":SPINIFEX-FORWARD - [0:0]; -A SPINIFEX-FORWARD -i spx+ -j ACCEPT; "
		ours   = "-N SPINIFEX-FORWARD; -A SPINIFEX-FORWARD -i spx+ -j ACCEPT; -A FORWARD -j SPINIFEX-FORWARD"
		ufw    = "-A FORWARD -j ufw-before-forward; -A FORWARD -j ufw-after-logging-forward; -A FORWARD -j ufw-reject-forward"
	)
	for name, c := range map[string]struct{ table, want string }{
		"no default drop": {"-P FORWARD ACCEPT; -A FORWARD -d 10.0.0.0/8 -j DROP", ""},
		"Docker":          {"-P FORWARD DROP; -A FORWARD -j DOCKER-USER", create + "-I FORWARD 2 -j SPINIFEX-FORWARD"},
		"ufw":             {"-P FORWARD DROP; " + ufw, create + "-I FORWARD 2 -j SPINIFEX-FORWARD"},
		"final reject": {
			`-P FORWARD ACCEPT; -A FORWARD -m comment --comment "the \"rest\"" -j REJECT --reject-with icmp-host-prohibited`,
			create + "-I FORWARD 1 -j SPINIFEX-FORWARD",
		},
		"up to date":        {"-P FORWARD DROP; " + ours, ""},
		"during a reload":   {"-P FORWARD ACCEPT; " + ours, ""},
		"flushed":           {"-P FORWARD DROP; -N SPINIFEX-FORWARD", create + "-I FORWARD 1 -j SPINIFEX-FORWARD"},
		"ufw enabled later": {ours + "; " + ufw, "-D FORWARD -j SPINIFEX-FORWARD; -I FORWARD 2 -j SPINIFEX-FORWARD"},
	} {
		got := iptablesCommands(strings.Split(c.table, "; "), "FORWARD", []string{"-i spx+ -j ACCEPT"})
		assert.Equal(t, c.want, strings.Join(got, "; "), name)
	}
}
