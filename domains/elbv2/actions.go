package elbv2

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

func invalidAction(format string, args ...any) error {
	return aws.Errorf("InvalidLoadBalancerAction", format, args...)
}

// parseActions parses actions that only route. See setActions for the others.
func (v *view) parseActions(given []api.Action) (a action, err error) {
	routing := []string{api.ActionTypeEnumForward, api.ActionTypeEnumRedirect, api.ActionTypeEnumFixedResponse}
	for _, in := range given {
		if !slices.Contains(routing, *in.Type) {
			return a, invalidAction("This cloud does not support actions of the type '%s'", *in.Type)
		}
	}
	if len(given) != 1 {
		return a, invalid("Exactly one 'forward', 'redirect' or 'fixed-response' action must be specified")
	}
	in := given[0]
	a.Order = resource.Value(in.Order)
	switch {
	case *in.Type == api.ActionTypeEnumForward:
		err = v.parseForward(&a, in)
	case *in.Type == api.ActionTypeEnumRedirect && in.RedirectConfig != nil:
		a.Redirect, err = parseRedirect(in.RedirectConfig)
	case *in.Type == api.ActionTypeEnumFixedResponse && in.FixedResponseConfig != nil:
		a.Fixed, err = parseFixed(in.FixedResponseConfig)
	default:
		err = invalid("A configuration must be specified for an action of the type '%s'", *in.Type)
	}
	return a, err
}

func (v *view) parseForward(a *action, in api.Action) error {
	config := resource.Value(in.ForwardConfig)
	tuples := config.TargetGroups
	if arn := resource.Value(in.TargetGroupArn); arn != "" && len(tuples) == 0 {
		tuples = []api.TargetGroupTuple{{TargetGroupArn: &arn}}
	} else if arn != "" && (len(tuples) > 1 || resource.Value(tuples[0].TargetGroupArn) != arn) {
		return invalid("With a TargetGroupArn, ForwardConfig can only have that same target group")
	}
	if len(tuples) == 0 || len(tuples) > maxActionGroups {
		return invalid("A forward action must have between 1 and %d target groups", maxActionGroups)
	}
	var total int32
	for _, t := range tuples {
		g, err := find[*group](v, t.TargetGroupArn)
		weight := valueOr(t.Weight, 1)
		switch {
		case err != nil:
			return err
		case weight < 0 || weight > 999:
			return invalid("Target group weight '%d' must be between '0' and '999' inclusive", weight)
		case slices.ContainsFunc(a.Forward, func(s dataplane.Share) bool { return s.Group == g.ID }):
			return invalid("The target group '%s' is specified more than once", g.ARN)
		}
		a.Forward = append(a.Forward, dataplane.Share{Group: g.ID, Weight: weight})
		total += weight
	}
	if total == 0 && len(tuples) > 1 {
		return invalid("At least one target group must have a weight greater than 0")
	}
	sticky := resource.Value(config.TargetGroupStickinessConfig)
	if a.Duration = resource.Value(sticky.DurationSeconds); resource.Value(sticky.Enabled) {
		if a.StickFor = a.Duration; a.StickFor < 1 || a.StickFor > week {
			return invalid("Target group stickiness duration must be between 1 and %d seconds inclusive", week)
		}
	}
	return nil
}

var redirectHost = regexp.MustCompile(`^([A-Za-z0-9._-]|#\{host\})+$`)

func parseRedirect(in *api.RedirectActionConfig) (*dataplane.Redirect, error) {
	r := &dataplane.Redirect{
		Protocol: valueOr(in.Protocol, "#{protocol}"), Host: valueOr(in.Host, "#{host}"), Port: valueOr(in.Port, "#{port}"),
		Path: valueOr(in.Path, "/#{path}"), Query: valueOr(in.Query, "#{query}"),
		Status: strings.TrimPrefix(*in.StatusCode, "HTTP_"),
	}
	hasOnly := func(text string, variables ...string) bool {
		for _, name := range variables {
			text = strings.ReplaceAll(text, "#{"+name+"}", "-")
		}
		return visible(text) && !strings.Contains(text, "#{")
	}
	switch {
	case !redirectHost.MatchString(r.Host):
		return nil, invalid("The redirect host can only contain letters, digits, '-', '.' and '#{host}'")
	case r.Port != "#{port}" && parsePort(r.Port) == 0:
		return nil, invalid("The redirect port must be between 1 and 65535, or '#{port}'")
	case !strings.HasPrefix(r.Path, "/") || !hasOnly(r.Path, "host", "port", "path"):
		return nil, invalid("The redirect path must begin with '/', and can contain visible ASCII characters, " +
			"'#{host}', '#{port}' and '#{path}'")
	case !hasOnly(r.Query, "protocol", "host", "port", "path", "query"):
		return nil, invalid("The redirect query can contain visible ASCII characters, '#{protocol}', '#{host}', " +
			"'#{port}', '#{path}' and '#{query}'")
	}
	return r, nil
}

func parseFixed(in *api.FixedResponseActionConfig) (*dataplane.Fixed, error) {
	f := &dataplane.Fixed{Status: *in.StatusCode, ContentType: resource.Value(in.ContentType), Body: resource.Value(in.MessageBody)}
	types := []string{"text/plain", "text/css", "text/html", "application/javascript", "application/json"}
	if f.ContentType != "" && !slices.Contains(types, f.ContentType) {
		return nil, invalid("The content type '%s' must be one of '%s'", f.ContentType, strings.Join(types, ", "))
	}
	if strings.ContainsRune(f.Body, 0) {
		return nil, invalid("The message body cannot contain NUL characters")
	}
	return f, nil
}

// targetProtocols are those that a listener can forward to, nil if its own is not supported.
func targetProtocols(listener string) []string {
	switch listener {
	case dataplane.HTTP, dataplane.HTTPS:
		return []string{dataplane.HTTP, dataplane.HTTPS}
	case dataplane.TLS:
		return []string{dataplane.TCP, dataplane.TLS}
	case dataplane.TCP, dataplane.UDP, dataplane.TCPUDP:
		return []string{listener, dataplane.TCPUDP}
	}
	return nil
}

// checkAction wants an action that a listener can carry out.
func (v *view) checkAction(l *listener, a action) error {
	b := records.Find[balancer](v.Snapshot, l.Balancer)
	if b.network() && len(a.Forward) != 1 {
		return invalidAction("A listener of a network load balancer must forward to exactly one target group")
	}
	if a.Auth != nil && l.Protocol != dataplane.HTTPS {
		return invalidAction("Actions of the type '%s' are supported only on HTTPS listeners", *a.Auth.describe().Type)
	}
	if r := a.Redirect; r != nil {
		if r.Protocol == dataplane.HTTP && l.Protocol == dataplane.HTTPS {
			return invalidAction("You cannot redirect HTTPS to HTTP")
		}
		if (r.Protocol == "#{protocol}" || r.Protocol == l.Protocol) && r.Host == "#{host}" && r.Path == "/#{path}" &&
			(r.Port == "#{port}" || r.Port == fmt.Sprint(l.Port)) {
			return invalidAction("The redirect configuration is not valid because it creates a loop")
		}
	}
	for _, share := range a.Forward {
		g := records.Find[group](v.Snapshot, share.Group)
		switch user := v.user(g.ID); {
		case g.forFunction() && b.network(),
			!g.forFunction() && !slices.Contains(targetProtocols(l.Protocol), g.Protocol),
			g.Type == api.TargetTypeEnumAlb && l.Protocol != dataplane.TCP:
			return aws.Errorf("IncompatibleProtocols",
				"The listener and the following target groups have incompatible protocols: %s", g.ARN)
		case user != nil && user.ID != b.ID:
			return aws.Errorf("TargetGroupAssociationLimit",
				"The following target groups cannot be associated with more than one load balancer: %s", g.ARN)
		case g.forFunction(): // it has no VPC, protocol version or stickiness
		case g.VPC != b.VPC:
			return misconfigured("The following target groups are in a different VPC than load balancer '%s': %s", b.ARN, g.ARN)
		case l.Protocol == dataplane.HTTP && g.HTTPVersion != dataplane.HTTP1:
			return invalidAction("Listener protocol 'HTTP' is not supported with a target group with the protocol-version '%s'",
				g.HTTPVersion)
		case len(a.Forward) > 1 && a.StickFor == 0 && g.attributes().on(stickiness):
			return misconfigured("You must enable group stickiness on a rule if you enabled target stickiness on one of its target groups")
		}
		if err := b.checkFamily(g); err != nil {
			return err
		}
	}
	return nil
}

// checkFamily wants a balancer that can reach a group's targets for all of its clients.
func (b *balancer) checkFamily(g *group) error {
	switch {
	case g.ipv6() && !b.dualStack():
		return misconfigured("The IPv6 target group '%s' requires a dualstack load balancer", g.Name)
	case b.dualStack() && dataplane.HasUDP(g.Protocol):
		return misconfigured("This cloud does not support UDP on dualstack load balancers")
	}
	return nil
}

// describeAction shows a single target group in both forms, as AWS does.
func (v *view) describeAction(a action) []api.Action {
	out := api.Action{Order: resource.Optional(a.Order)}
	switch r, f := a.Redirect, a.Fixed; {
	case r != nil:
		out.Type = new(api.ActionTypeEnumRedirect)
		out.RedirectConfig = &api.RedirectActionConfig{Protocol: &r.Protocol, Host: &r.Host, Port: &r.Port, Path: &r.Path,
			Query: &r.Query, StatusCode: new("HTTP_" + r.Status)}
	case f != nil:
		out.Type = new(api.ActionTypeEnumFixedResponse)
		out.FixedResponseConfig = &api.FixedResponseActionConfig{StatusCode: &f.Status,
			ContentType: resource.Optional(f.ContentType), MessageBody: resource.Optional(f.Body)}
	default:
		out.Type = new(api.ActionTypeEnumForward)
		out.ForwardConfig = &api.ForwardActionConfig{
			TargetGroupStickinessConfig: &api.TargetGroupStickinessConfig{Enabled: new(a.StickFor > 0),
				DurationSeconds: resource.Optional(a.Duration)},
			TargetGroups: mapped(a.Forward, func(s dataplane.Share) api.TargetGroupTuple {
				return api.TargetGroupTuple{TargetGroupArn: &records.Find[group](v.Snapshot, s.Group).ARN, Weight: &s.Weight}
			}),
		}
		if len(a.Forward) == 1 {
			out.TargetGroupArn = out.ForwardConfig.TargetGroups[0].TargetGroupArn
		}
	}
	if a.Auth != nil {
		return []api.Action{a.Auth.describe(), out}
	}
	return []api.Action{out}
}
