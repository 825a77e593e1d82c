package elbv2

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const trafficPort = "traffic-port"

func (v *view) describeGroup(g *group) api.TargetGroup {
	c := g.Check
	out := api.TargetGroup{
		TargetGroupArn: &g.ARN, TargetGroupName: &g.Name, TargetType: &g.Type,
		VpcId: resource.Optional(g.VPC), Protocol: resource.Optional(g.Protocol),
		ProtocolVersion: resource.Optional(g.HTTPVersion), Port: resource.Optional(g.Port), IpAddressType: &g.AddressType,
		LoadBalancerArns:   v.userARNs(g),
		HealthCheckEnabled: new(true), HealthCheckProtocol: &c.Protocol, HealthCheckPort: new(trafficPort),
		HealthCheckPath: resource.Optional(c.Path), HealthCheckIntervalSeconds: &c.Interval,
		HealthCheckTimeoutSeconds: &c.Timeout, HealthyThresholdCount: &c.Healthy, UnhealthyThresholdCount: &c.Unhealthy,
	}
	if g.forFunction() {
		out.HealthCheckEnabled = new(!c.Disabled)
		out.HealthCheckProtocol, out.HealthCheckPort = nil, nil
	}
	if c.Port != 0 {
		out.HealthCheckPort = new(fmt.Sprint(c.Port))
	}
	if g.HTTPVersion == dataplane.GRPC {
		out.Matcher = &api.Matcher{GrpcCode: &c.Codes}
	} else if c.Codes != "" {
		out.Matcher = &api.Matcher{HttpCode: &c.Codes}
	}
	return out
}

func (v *view) userARNs(g *group) []string {
	if b := v.user(g.ID); b != nil {
		return []string{b.ARN}
	}
	return []string{}
}

func groupSettingsOf(in *api.CreateTargetGroupInput) (groupSettings, error) {
	g := groupSettings{
		Name: *in.Name, Type: valueOr(in.TargetType, api.TargetTypeEnumInstance), VPC: resource.Value(in.VpcId),
		Protocol: resource.Value(in.Protocol), HTTPVersion: strings.ToUpper(resource.Value(in.ProtocolVersion)),
		Port: resource.Value(in.Port), AddressType: valueOr(in.IpAddressType, api.TargetGroupIpAddressTypeEnumIpv4),
		Check: dataplane.Check{Protocol: dataplane.TCP, Interval: 30, Healthy: 5, Unhealthy: 2},
	}
	switch err := checkName("target group", g.Name); {
	case err != nil:
		return g, err
	case g.forFunction():
		err := g.setUpForFunction(in)
		return g, err
	case in.TargetControlPort != nil:
		return g, unsupported("TargetControlPort")
	case g.Protocol == "":
		return g, invalid("A protocol must be specified")
	case g.Port == 0:
		return g, invalid("A port must be specified")
	case g.VPC == "":
		return g, invalid("A VPC ID must be specified")
	case targetProtocols(g.Protocol) == nil:
		return g, unsupported("the protocol " + g.Protocol)
	case g.HTTPVersion != "" && !isHTTP(g.Protocol):
		return g, invalid("A protocol version cannot be specified for target groups with the '%s' protocol", g.Protocol)
	case !slices.Contains([]string{"", dataplane.HTTP1, dataplane.HTTP2, dataplane.GRPC}, g.HTTPVersion):
		return g, invalid("The protocol version '%.20s' must be one of 'HTTP1, HTTP2, GRPC'", g.HTTPVersion)
	case g.Type == api.TargetTypeEnumAlb && (g.Protocol != dataplane.TCP || g.ipv6()):
		return g, invalid("A target group of the type 'alb' must use TCP and IPv4")
	case g.ipv6() && dataplane.HasUDP(g.Protocol):
		return g, unsupported("UDP over IPv6")
	}
	if isHTTP(g.Protocol) {
		g.HTTPVersion = cmp.Or(g.HTTPVersion, dataplane.HTTP1)
	}
	if isHTTP(g.Protocol) || g.Type == api.TargetTypeEnumAlb {
		g.Check.Protocol = dataplane.HTTP
	}
	err := g.setCheck(checkOf(in))
	return g, err
}

func checkOf(in *api.CreateTargetGroupInput) *api.ModifyTargetGroupInput {
	return &api.ModifyTargetGroupInput{
		HealthCheckEnabled: in.HealthCheckEnabled, HealthCheckProtocol: in.HealthCheckProtocol,
		HealthCheckPort: in.HealthCheckPort, HealthCheckPath: in.HealthCheckPath, Matcher: in.Matcher,
		HealthCheckIntervalSeconds: in.HealthCheckIntervalSeconds, HealthCheckTimeoutSeconds: in.HealthCheckTimeoutSeconds,
		HealthyThresholdCount: in.HealthyThresholdCount, UnhealthyThresholdCount: in.UnhealthyThresholdCount,
	}
}

// setCheck changes what the input has, and fills in AWS's defaults.
func (g *groupSettings) setCheck(in *api.ModifyTargetGroupInput) error {
	if g.forFunction() {
		return g.setFunctionCheck(in)
	}
	c := &g.Check
	c.Protocol, c.Interval = valueOr(in.HealthCheckProtocol, c.Protocol), valueOr(in.HealthCheckIntervalSeconds, c.Interval)
	c.Healthy, c.Unhealthy = valueOr(in.HealthyThresholdCount, c.Healthy), valueOr(in.UnhealthyThresholdCount, c.Unhealthy)
	timeout := int32(10)
	if isHTTP(g.Protocol) {
		timeout = 5
	} else if c.Protocol == dataplane.HTTP {
		timeout = 6
	}
	c.Timeout = cmp.Or(resource.Value(in.HealthCheckTimeoutSeconds), c.Timeout, timeout)
	if given := resource.Value(in.HealthCheckPort); given != "" {
		if c.Port = parsePort(given); c.Port == 0 && given != trafficPort {
			return invalid("The health check port '%.20s' must be between 1 and 65535, or '%s'", given, trafficPort)
		}
	}
	matcher := resource.Value(in.Matcher)
	switch {
	case !valueOr(in.HealthCheckEnabled, true):
		return invalid("Health check enabled must be true for target groups with target type '%s'", g.Type)
	case c.Timeout > c.Interval || c.Timeout == c.Interval && isHTTP(g.Protocol):
		return invalid("Health check timeout '%d' must be smaller than the interval '%d'", c.Timeout, c.Interval)
	case isHTTP(c.Protocol):
		return g.setRequest(resource.Value(in.HealthCheckPath), matcher)
	case c.Protocol != dataplane.TCP || isHTTP(g.Protocol) || g.Type == api.TargetTypeEnumAlb:
		return invalid("The health check protocol '%s' is not supported for this target group; use HTTP or HTTPS", c.Protocol)
	case in.HealthCheckPath != nil || resource.Value(matcher.HttpCode)+resource.Value(matcher.GrpcCode) != "":
		return invalid("Health check paths and matchers are not supported for TCP health checks")
	}
	c.Path, c.Codes = "", ""
	return nil
}

// parsePort returns 0 for what is no port.
func parsePort(text string) uint16 {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// setRequest sets the path and the codes of a check by HTTP.
func (g *groupSettings) setRequest(path string, matcher api.Matcher) error {
	given, other := resource.Value(matcher.HttpCode), resource.Value(matcher.GrpcCode)
	defaultPath, defaultCodes, low, high := "/", "200", 200, 499
	if g.HTTPVersion == dataplane.GRPC {
		given, other = other, given
		defaultPath, defaultCodes, low, high = "/AWS.ALB/healthcheck", "12", 0, 99
	} else if !isHTTP(g.Protocol) && !g.forFunction() {
		defaultCodes, high = "200-399", 599
	}
	c := &g.Check
	c.Path, c.Codes = cmp.Or(path, c.Path, defaultPath), cmp.Or(given, c.Codes, defaultCodes)
	_, err := url.ParseRequestURI(c.Path)
	switch {
	case err != nil || c.Path[0] != '/' || !visible(c.Path):
		return invalid("Health check path '%.100s' must begin with a '/' character and can only contain printable ASCII "+
			"characters, without spaces", c.Path)
	case other != "":
		return invalid("The matcher must have a GrpcCode for the protocol version GRPC, and an HttpCode otherwise")
	case len(c.Codes) > 256 || !dataplane.ParseCodes(c.Codes).Within(low, high):
		return invalid("Health check matcher code '%.100s' must be within '%d-%d' inclusive", c.Codes, low, high)
	}
	return nil
}

// CreateTargetGroup returns the existing group if that has the same settings.
func (s *Service) CreateTargetGroup(ctx context.Context, call *aws.Call,
	in *api.CreateTargetGroupInput) (*api.CreateTargetGroupOutput, error) {
	settings, err := groupSettingsOf(in)
	if err != nil {
		return nil, err
	}
	if settings.forFunction() && !s.deps.FormatEnabled(formats.Functions) {
		return nil, invalid(formats.NotEnabled, "The target type 'lambda'")
	}
	g := &group{groupSettings: settings}
	if g.entity, err = newEntity(call, kindGroup, g.Name, in.Tags); err != nil {
		return nil, err
	}
	g.joinStack(ctx)
	if a := g.attributes(); a.on(preserveClient) && !s.keepsClients() {
		if !a.settings[preserveClient].allows("false") {
			return nil, unsupported("UDP and targets of the type 'alb' with its network driver")
		}
		g.Attributes = map[string]string{preserveClient: "false"}
	}
	vpcs, err := s.vpcs(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	if !g.forFunction() && records.Find[ec2api.VPC](vpcs, g.VPC) == nil {
		return nil, invalid("The VPC ID '%.100s' is not found", g.VPC)
	}
	return change(ctx, s, call.Account, func(tx *records.Tx, v *view) (*api.CreateTargetGroupOutput, error) {
		twin := records.FindBy[group](v.Snapshot, nameTerm(g.Name))
		switch {
		case twin == nil && v.Len(kindGroup) >= maxGroups:
			return nil, tooManyGroups(maxGroups)
		case twin == nil:
			tx.Put(g)
		case twin.groupSettings != settings:
			return nil, aws.Errorf("DuplicateTargetGroupName",
				"A target group with the same name '%s' exists, but with different settings", g.Name)
		}
		return &api.CreateTargetGroupOutput{TargetGroups: []api.TargetGroup{v.describeGroup(cmp.Or(twin, g))}}, nil
	})
}

// DescribeTargetGroups lists groups by name.
func (s *Service) DescribeTargetGroups(ctx context.Context, call *aws.Call,
	in *api.DescribeTargetGroupsInput) (*api.DescribeTargetGroupsOutput, error) {
	v, err := s.read(ctx, call.Account)
	name := func(g *group) string { return g.Name }
	byARN, byName := len(in.TargetGroupArns) > 0, len(in.Names) > 0
	var all []*group
	switch {
	case err != nil:
	case byARN && byName || (byARN || byName) && in.LoadBalancerArn != nil:
		err = invalid("Only one of target group names, target group ARNs and a load balancer ARN can be specified")
	case byARN:
		all, err = findAll[*group](v, in.TargetGroupArns)
	case byName:
		all, err = findNamed(v, in.Names, name)
	case in.LoadBalancerArn != nil:
		var b *balancer
		if b, err = find[*balancer](v, in.LoadBalancerArn); err == nil {
			all = v.groupsOf(b)
		}
	default:
		all = slices.Collect(records.Each[group](v.Snapshot))
	}
	if err != nil {
		return nil, err
	}
	page, next, err := resource.Page(s.deps.Sealer, pageOf(call, api.OpDescribeTargetGroups, in.Marker, in.PageSize,
		in.TargetGroupArns, in.Names, in.LoadBalancerArn), all, name)
	return &api.DescribeTargetGroupsOutput{TargetGroups: mapped(page, v.describeGroup), NextMarker: next}, err
}

// ModifyTargetGroup changes the health check. Targets keep their states until the new thresholds are reached.
func (s *Service) ModifyTargetGroup(ctx context.Context, call *aws.Call,
	in *api.ModifyTargetGroupInput) (*api.ModifyTargetGroupOutput, error) {
	return change(ctx, s, call.Account, func(tx *records.Tx, v *view) (*api.ModifyTargetGroupOutput, error) {
		g, err := edit[*group](tx, v, in.TargetGroupArn)
		if err != nil {
			return nil, err
		}
		if err := g.setCheck(in); err != nil {
			return nil, err
		}
		tx.Put(g)
		return &api.ModifyTargetGroupOutput{TargetGroups: []api.TargetGroup{v.describeGroup(g)}}, nil
	})
}

// DeleteTargetGroup deletes a group that no rule forwards to. One that is gone is no error.
func (s *Service) DeleteTargetGroup(ctx context.Context, call *aws.Call,
	in *api.DeleteTargetGroupInput) (*api.DeleteTargetGroupOutput, error) {
	_, err := change(ctx, s, call.Account, func(tx *records.Tx, v *view) (any, error) {
		g, err := find[*group](v, in.TargetGroupArn)
		if err != nil {
			return nil, err
		}
		if v.user(g.ID) != nil {
			return nil, aws.Errorf("ResourceInUse", "Target group '%s' is currently in use by a listener or a rule", g.ARN)
		}
		tx.Delete(g)
		tx.Delete(&groupHealth{Head: g.Head})
		return nil, nil
	})
	return &api.DeleteTargetGroupOutput{}, unlessGone(err)
}
