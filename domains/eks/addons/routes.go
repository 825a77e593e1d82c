package addons

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// maxShares bounds the Services of one action.
const maxShares = 5

// router turns the paths of one Ingress into rules, and adds their target groups to a plan.
type router struct {
	world   *world
	plan    *plan
	ingress ingress
	a       *annotations
	order   int32
}

// routes returns the rules in the order of evaluation, and the default backend's actions if there is one.
func (r *router) routes() (rules []api.CreateRuleInput, fallback []api.Action, err error) {
	groupSettings(r.a) // an Ingress whose Services are missing has its annotations checked too
	for _, rule := range r.ingress.Spec.Rules {
		if len(rules)+len(rule.HTTP.Paths) > maxRules {
			return nil, nil, fmt.Errorf("a load balancer can have at most %d rules", maxRules)
		}
		for _, path := range slices.SortedStableFunc(slices.Values(rule.HTTP.Paths), byPrecedence) {
			var in api.CreateRuleInput
			if in.Conditions, err = r.conditions(rule.Host, path); err == nil {
				in.Actions, err = r.actions(path.Backend)
			}
			if err != nil {
				return nil, nil, err
			}
			rules = append(rules, in)
		}
	}
	if b := r.ingress.Spec.DefaultBackend; b != nil {
		fallback, err = r.actions(*b)
	}
	return rules, fallback, err
}

// byPrecedence puts exact paths first, then prefixes from the longest, then patterns.
func byPrecedence(a, b ingressPath) int {
	rank := func(p ingressPath) int {
		return map[string]int{"Exact": math.MaxInt, "Prefix": len(p.Path)}[p.PathType]
	}
	return cmp.Compare(rank(b), rank(a))
}

func (r *router) conditions(host string, path ingressPath) ([]api.RuleCondition, error) {
	hosts := &api.HostHeaderConditionConfig{Values: strings.Fields(host)}
	paths := &api.PathPatternConditionConfig{Values: []string{cmp.Or(path.Path, "/*")}}
	switch prefix := strings.TrimRight(path.Path, "/"); {
	case path.PathType != "ImplementationSpecific" && strings.ContainsAny(path.Path, "*?"):
		return nil,
			fmt.Errorf("the path %.100q has wildcards, which require pathType ImplementationSpecific", path.Path)
	case path.PathType == "Prefix" && prefix == "":
		paths.Values = []string{"/*"}
	case path.PathType == "Prefix":
		paths.Values = []string{prefix, prefix + "/*"}
	}
	var given, all []api.RuleCondition
	r.a.decode("conditions."+path.Backend.Service.Name, &given)
	for _, c := range given {
		if h := c.HostHeaderConfig; h != nil {
			hosts.Values, hosts.RegexValues = append(hosts.Values, h.Values...), append(hosts.RegexValues, h.RegexValues...)
		} else if p := c.PathPatternConfig; p != nil {
			paths.Values, paths.RegexValues = append(paths.Values, p.Values...), append(paths.RegexValues, p.RegexValues...)
		} else {
			all = append(all, c)
		}
	}
	if len(hosts.Values)+len(hosts.RegexValues) > 0 {
		all = append(all, api.RuleCondition{Field: new("host-header"), HostHeaderConfig: hosts})
	}
	return append(all, api.RuleCondition{Field: new("path-pattern"), PathPatternConfig: paths}), nil
}

func fixedResponse(status, body string) []api.Action {
	return []api.Action{{Type: new(api.ActionTypeEnumFixedResponse), FixedResponseConfig: &api.FixedResponseActionConfig{
		StatusCode: &status, ContentType: new("text/plain"), MessageBody: resource.Optional(body)}}}
}

func (r *router) actions(b backend) ([]api.Action, error) {
	switch s := b.Service; {
	case s.Name == "":
		return nil, errors.New("a backend must be a Service")
	case s.Port.Name == "use-annotation":
		return r.annotatedAction("actions." + s.Name)
	}
	group, err := r.group(b.Service.Name, cmp.Or(b.Service.Port.Name, fmt.Sprint(b.Service.Port.Number)))
	if group == "" {
		return fixedResponse("503", "Backend service does not exist"), err
	}
	return elbv2api.Forward(group), err
}

// annotatedAction takes no ARN of a target group: whoever may write an Ingress could publish any of the account's.
func (r *router) annotatedAction(name string) ([]api.Action, error) {
	var given struct {
		Type                string
		RedirectConfig      *api.RedirectActionConfig
		FixedResponseConfig *api.FixedResponseActionConfig
		ForwardConfig       struct {
			TargetGroupStickinessConfig *api.TargetGroupStickinessConfig
			TargetGroups                []struct {
				ServiceName string
				ServicePort json.RawMessage // a name or a number
				Weight      *int32
			}
		}
	}
	if !r.a.decode(name, &given) || len(given.ForwardConfig.TargetGroups) > maxShares {
		r.a.fail(name, "must describe an action, with at most %d target groups", maxShares)
		return nil, r.a.fault
	}
	forward := &api.ForwardActionConfig{TargetGroupStickinessConfig: given.ForwardConfig.TargetGroupStickinessConfig}
	for _, t := range given.ForwardConfig.TargetGroups {
		group, err := r.group(t.ServiceName, strings.Trim(string(t.ServicePort), `"`))
		if err != nil {
			return nil, err
		} else if group == "" {
			r.a.fail(name, "refers to the Service %.100q, which does not exist", t.ServiceName)
		}
		forward.TargetGroups = append(forward.TargetGroups, api.TargetGroupTuple{TargetGroupArn: &group, Weight: t.Weight})
	}
	return []api.Action{{Type: &given.Type, RedirectConfig: given.RedirectConfig, FixedResponseConfig: given.FixedResponseConfig,
		ForwardConfig: forward}}, nil
}

// group returns the name of the target group for a port of a Service in the Ingress's namespace, "" if there is no
// such Service. The Service's annotations go before the Ingress's.
func (r *router) group(service, port string) (string, error) {
	s, ok := r.world.services[r.ingress.Namespace+"/"+service]
	if !ok {
		return "", nil
	}
	i := slices.IndexFunc(s.Spec.Ports, func(p kube.Port) bool {
		return p.Protocol == "TCP" && (p.Name == port || fmt.Sprint(p.Port) == port)
	})
	if i < 0 {
		return "", fmt.Errorf("the Service %s has no TCP port %.100s", service, port)
	}
	own := newAnnotations(ingressPrefix, s.Annotations)
	groupSettings(own)
	if err := own.finish(); err != nil {
		return "", fmt.Errorf("the Service %s: %w", service, err)
	}
	both := newAnnotations(ingressPrefix, merged(r.ingress.Annotations, s.Annotations))
	g, targetType := groupSettings(both)
	if s.Spec.Ports[i].NodePort == 0 {
		if targetType == toNodes {
			r.a.fail("target-type", "must be ip for the Service %s, which has no node ports", service)
		}
		targetType = toPods
	}
	if targetType != toPods && r.plan.Backend { // otherwise the user's own rules may admit only the node port
		checkNodes(&g.Settings, s, both)
	}
	name := groupName(s.Meta, s.Spec.Ports[i], cmp.Or(targetType, toNodes), r.ingress.Name)
	if !slices.ContainsFunc(r.plan.Groups, func(o elbv2api.StackGroup) bool { return *o.Settings.Name == name }) {
		g.Settings.Name, g.Settings.Port, g.Targets = &name, &s.Spec.Ports[i].Port, r.world.targets(name)
		r.plan.Groups = append(r.plan.Groups, g)
	}
	return name, nil
}

// checkNodes points the health check of instance targets at kube-proxy. A check of the node port goes on to any pod,
// so a pod on a lost host would take healthy nodes out of service.
func checkNodes(in *api.CreateTargetGroupInput, s kube.Service, a *annotations) {
	options := []string{"healthcheck-protocol", "healthcheck-port", "healthcheck-path", "success-codes"}
	custom := slices.ContainsFunc(options, func(name string) bool { return a.text(name) != "" })
	// kube-proxy answers only HTTP/1.1. With the policy Local the node port leads to the node's own pods, and tells
	// which nodes have any.
	if custom || *in.ProtocolVersion != "HTTP1" || s.Spec.ExternalTrafficPolicy == "Local" {
		return
	}
	in.HealthCheckProtocol = new("HTTP")
	in.HealthCheckPort = new(proxyHealthPort)
	in.HealthCheckPath = new("/healthz")
}

func groupSettings(a *annotations) (g elbv2api.StackGroup, targetType string) {
	protocol := cmp.Or(a.choice("backend-protocol", "HTTP", "HTTPS"), "HTTP")
	version := cmp.Or(a.choice("backend-protocol-version", "HTTP1", "HTTP2", "GRPC"), "HTTP1")
	matcher := &api.Matcher{HttpCode: resource.Optional(a.text("success-codes"))}
	if version == "GRPC" {
		matcher = &api.Matcher{GrpcCode: matcher.HttpCode}
	}
	interval := a.number("healthcheck-interval-seconds", 15)
	return elbv2api.StackGroup{Attributes: a.pairs("target-group-attributes"), Settings: api.CreateTargetGroupInput{
		TargetType: new(api.TargetTypeEnumIp), Protocol: &protocol, ProtocolVersion: &version, Matcher: matcher,
		HealthCheckProtocol:        new(cmp.Or(a.choice("healthcheck-protocol", "HTTP", "HTTPS"), protocol)),
		HealthCheckPort:            resource.Optional(a.text("healthcheck-port")),
		HealthCheckPath:            resource.Optional(a.text("healthcheck-path")),
		HealthCheckIntervalSeconds: &interval,
		HealthCheckTimeoutSeconds:  new(a.number("healthcheck-timeout-seconds", min(interval-1, 5))),
		HealthyThresholdCount:      new(a.number("healthy-threshold-count", 2)),
		UnhealthyThresholdCount:    new(a.number("unhealthy-threshold-count", 2)),
	}}, a.choice("target-type", toNodes, toPods)
}
