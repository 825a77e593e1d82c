package elbv2

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// groupName covers the settings that a group cannot change, so that a change of them makes a new group.
func (r *stackRun) groupName(g elbv2api.StackGroup) string {
	in := g.Settings
	fixed := mapped([]*string{&r.Key, in.Name, in.TargetType, in.Protocol, in.ProtocolVersion, in.IpAddressType}, resource.Value)
	label, _, _ := strings.Cut(resource.Value(in.Name), "/")
	return fmt.Sprintf("%.21s-%.5x", label, sha256.Sum256(fmt.Appendf(nil, "%q%d", fixed, resource.Value(in.Port))))
}

func (r *stackRun) groupInput(b *balancer, want elbv2api.StackGroup) (*api.CreateTargetGroupInput, groupSettings, error) {
	in := want.Settings
	in.Name, in.VpcId, in.Tags = new(r.groupName(want)), &b.VPC, r.Balancer.Tags
	if err := r.validate(api.OpCreateTargetGroup, &in); err != nil {
		return nil, groupSettings{}, err
	}
	settings, err := groupSettingsOf(&in)
	return &in, settings, err
}

func (r *stackRun) ensureGroup(ctx context.Context, b *balancer, want elbv2api.StackGroup) error {
	in, settings, err := r.groupInput(b, want)
	if err != nil {
		return err
	}
	ours := func(g *group) bool { return g.Name == settings.Name && g.of(r.Key) }
	if records.First(r.v.Snapshot, ours) == nil {
		if err := r.doFor(ctx, resource.Value(want.Settings.Name), api.OpCreateTargetGroup, in); err != nil {
			return err
		}
	}
	g := records.First(r.v.Snapshot, ours)
	if g == nil {
		return aws.Errorf("DuplicateTargetGroupName", "Another target group has the name '%s'", settings.Name)
	}
	r.arns[resource.Value(want.Settings.Name)] = g.ARN
	if g.Check != settings.Check {
		d := r.v.describeGroup(&group{groupSettings: settings}) // with the defaults filled in
		err = r.do(ctx, api.OpModifyTargetGroup, &api.ModifyTargetGroupInput{
			TargetGroupArn: &g.ARN, HealthCheckProtocol: d.HealthCheckProtocol, HealthCheckPort: d.HealthCheckPort,
			HealthCheckPath: d.HealthCheckPath, Matcher: d.Matcher,
			HealthCheckIntervalSeconds: d.HealthCheckIntervalSeconds, HealthCheckTimeoutSeconds: d.HealthCheckTimeoutSeconds,
			HealthyThresholdCount: d.HealthyThresholdCount, UnhealthyThresholdCount: d.UnhealthyThresholdCount,
		})
	}
	if changes := attributeChanges[api.TargetGroupAttribute](g, want.Attributes); err == nil && len(changes) > 0 {
		err = r.do(ctx, api.OpModifyTargetGroupAttributes,
			&api.ModifyTargetGroupAttributesInput{TargetGroupArn: &g.ARN, Attributes: changes})
	}
	return cmp.Or(err, r.ensureTargets(ctx, g, want.Targets), r.ensureTags(ctx, g))
}

func (r *stackRun) ensureTargets(ctx context.Context, g *group, want []elbv2api.Target) (err error) {
	missing := map[elbv2api.Target]bool{}
	for _, t := range want {
		missing[elbv2api.Target{ID: t.ID, Port: cmp.Or(t.Port, g.Port)}] = true
	}
	var surplus []api.TargetDescription
	for _, t := range g.Targets {
		if t.draining() {
			continue
		}
		if !missing[t.Target] {
			surplus = append(surplus, describeTarget(t.Target))
		}
		delete(missing, t.Target)
	}
	if len(missing) > 0 {
		err = r.do(ctx, api.OpRegisterTargets, &api.RegisterTargetsInput{TargetGroupArn: &g.ARN,
			Targets: mapped(slices.Collect(maps.Keys(missing)), describeTarget)})
	}
	if len(surplus) > 0 { // also if the group was too full for the new ones
		err = cmp.Or(err, r.do(ctx, api.OpDeregisterTargets, &api.DeregisterTargetsInput{TargetGroupArn: &g.ARN, Targets: surplus}))
	}
	return err
}

// SetStackTargets implements elbv2api.Stacks.
func (s *Service) SetStackTargets(ctx context.Context, account, key string, targets func(group string) []elbv2api.Target) (err error) {
	r := &stackRun{s: s, call: &aws.Call{Account: account}}
	if err := r.reread(ctx); err != nil {
		return err
	}
	for g := range records.Each[group](r.v.Snapshot) {
		if g.of(key) {
			err = cmp.Or(err, r.ensureTargets(ctx, g, targets(g.Part)))
		}
	}
	return err
}
