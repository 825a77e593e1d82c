package compute

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
)

// looksDefault reports whether a rule equals one with which EC2 lets a new group send everything.
func (d direction) looksDefault(rule any) bool {
	allowsAll := slices.Contains([]string{allProtocols + " " + anyIPv4, allProtocols + " " + anyIPv6}, d.key(rule))
	return d.outbound && allowsAll && textAt(rule, "Description") == ""
}

func (d direction) inlineMarker(rule any) string {
	if d.looksDefault(rule) {
		return inline
	}
	return ""
}

// defaultRules returns the IDs of a group's default rules by their blocks.
func defaultRules(ctx context.Context, s *mapping.Step, group string) (map[string]string, error) {
	live, err := egress().liveRules(ctx, s, group)
	ids := map[string]string{}
	for _, rule := range live {
		if rule.marker == "" && egress().looksDefault(rule.properties) {
			ids[blockOf(rule.properties)] = rule.id
		}
	}
	return ids, err
}

func revokeDefaults(ctx context.Context, s *mapping.Step, group string) error {
	ids, err := defaultRules(ctx, s, group)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if _, err := s.Run(ctx, egress().revokeCall(group, id)); err != nil {
			return err
		}
	}
	return nil
}

// replaceDefaults is revokeDefaults for a rule that is a resource. It first records what a rollback must restore.
func replaceDefaults(ctx context.Context, s *mapping.Step, group string) error {
	ids, err := defaultRules(ctx, s, group)
	if err != nil || len(ids) == 0 {
		return err
	}
	blocks := slices.AppendSeq(strings.Fields(s.State.Private[revokedKey]), maps.Keys(ids))
	s.State.Private[revokedKey] = strings.Join(blocks, " ")
	if err := s.Save(ctx); err != nil {
		return err
	}
	return revokeDefaults(ctx, s, group)
}

func restoreDefaults(ctx context.Context, s *mapping.Step, group string, blocks []string) error {
	members := map[string]string{anyIPv4: "CidrIp", anyIPv6: "CidrIpv6"}
	for _, block := range blocks {
		call := egress().authorizeCall(group, mapping.Args{"IpProtocol": allProtocols, members[block]: block}, "")
		call.Tolerate = []string{duplicateRule}
		if _, err := s.Run(ctx, call); err != nil {
			return err
		}
	}
	return nil
}
