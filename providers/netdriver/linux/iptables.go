//go:build linux

package linux

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	iptablesChainPrefix = "SPINIFEX-"
	iptablesTimeout     = 15 * time.Second
)

// updateIptables gives our chains in the filter table of the calling thread's namespace these rules, in one
// transaction. program is a variant such as "ip6tables-nft".
func updateIptables(ctx context.Context, program string, forward, input []string) (changed bool, err error) {
	listing, err := runIptables(ctx, program, "", "-S")
	if err != nil {
		return false, err
	}
	table := strings.Split(listing, "\n")
	commands := slices.Concat(iptablesCommands(table, "FORWARD", forward), iptablesCommands(table, "INPUT", input))
	if len(commands) == 0 {
		return false, nil
	}
	script := "*filter\n" + strings.Join(commands, "\n") + "\nCOMMIT\n"
	_, err = runIptables(ctx, program+"-restore", script, "--noflush")
	return err == nil, err
}

// iptablesCommands returns the input of iptables-restore that hooks our chain with these rules into a built-in chain,
// or removes it if there are none. table is the output of "iptables -S".
//
// The jump goes after the host's specific rules and before its default, so what an operator blocks stays blocked.
func iptablesCommands(table []string, builtIn string, rules []string) []string {
	ours := iptablesChainPrefix + builtIn
	jump := "-j " + ours
	exists := slices.Contains(table, "-N "+ours)
	have := rulesOfChain(table, builtIn)
	others := slices.DeleteFunc(slices.Clone(have), func(rule string) bool { return rule == jump })
	position := slices.IndexFunc(others, startsDefault)
	denies := position >= 0 || slices.Contains(table, "-P "+builtIn+" DROP")
	if position < 0 {
		position = len(others)
	}
	// An existing chain stays while the policy is ACCEPT, as it briefly is when a firewall reloads.
	if !exists && (!denies || len(rules) == 0) {
		return nil
	}

	removeJumps := slices.Repeat([]string{"-D " + builtIn + " " + jump}, len(have)-len(others))
	if len(rules) == 0 {
		return append(removeJumps, "-F "+ours, "-X "+ours)
	}
	var commands []string
	if !slices.Equal(rulesOfChain(table, ours), rules) {
		commands = append(commands, ":"+ours+" - [0:0]") // creates or flushes it
		for _, rule := range rules {
			commands = append(commands, "-A "+ours+" "+rule)
		}
	}
	if !slices.Equal(have, slices.Insert(others, position, jump)) {
		commands = append(commands, removeJumps...)
		commands = append(commands, fmt.Sprintf("-I %s %d %s", builtIn, position+1, jump))
	}
	return commands
}

func rulesOfChain(table []string, chain string) []string {
	var rules []string
	for _, line := range table {
		if rule, ok := strings.CutPrefix(line, "-A "+chain+" "); ok {
			rules = append(rules, rule)
		}
	}
	return rules
}

// startsDefault reports whether a rule applies the firewall's default to all remaining packets. ufw logs them as
// blocked first.
func startsDefault(rule string) bool {
	if rest, ok := strings.CutPrefix(rule, `-m comment --comment `); ok {
		comment, err := strconv.QuotedPrefix(rest)
		if err != nil {
			comment, _, _ = strings.Cut(rest, " ")
		}
		rule = strings.TrimSpace(rest[len(comment):])
	}
	return slices.ContainsFunc([]string{"-j DROP", "-j REJECT", "-j ufw-after-logging-", "-j ufw6-after-logging-"},
		func(prefix string) bool { return strings.HasPrefix(rule, prefix) })
}

func runIptables(ctx context.Context, program, input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, iptablesTimeout)
	defer cancel()
	path, err := exec.LookPath(program)
	if err != nil {
		path = "/usr/sbin/" + program
	}
	cmd := exec.CommandContext(ctx, path, append([]string{"--wait"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %.500s", program, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
