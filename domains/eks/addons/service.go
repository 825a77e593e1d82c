package addons

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	servicePrefix = "service.beta.kubernetes.io/aws-load-balancer-"
	// proxyHealthPort is where kube-proxy reports on itself.
	proxyHealthPort = "10256"
)

// wantsBalancer reports whether a Service is one for this cloud to serve.
func wantsBalancer(s kube.Service) bool {
	return s.Spec.Type == "LoadBalancer" &&
		slices.Contains([]string{"", "service.k8s.aws/nlb", "eks.amazonaws.com/nlb"}, s.Spec.LoadBalancerClass)
}

// forAddon reports whether a Service is one that AWS's cloud provider leaves to the load balancer controller.
func forAddon(s kube.Service) bool {
	kind := s.Annotations[servicePrefix+"type"]
	return s.Spec.LoadBalancerClass != "" || kind == "external" || kind == "nlb-ip"
}

// planService describes the network load balancer of a Service.
func (w *world) planService(key string, s kube.Service) (*plan, error) {
	if s.Spec.LoadBalancerIP != "" {
		return nil, errors.New("loadBalancerIP is not supported; use the annotation " + servicePrefix + "eip-allocations")
	}
	a, scheme := newAnnotations(servicePrefix, s.Annotations), public
	if given := a.text("internal"); given != "false" && (given != "" || forAddon(s)) {
		scheme = internal
	}
	p := w.newPlan(key, a, scheme, merged(a.pairs("additional-resource-tags"),
		map[string]string{"service.k8s.aws/stack": s.Key(), "kubernetes.io/service-name": s.Key()}))
	p.Balancer.Name = new(cmp.Or(a.text("name"), label(s.Meta)+"-"+digest(key)[:10]))
	p.Balancer.Type, p.Attributes = new(api.LoadBalancerTypeEnumNetwork), a.pairs("attributes")
	for name, attribute := range map[string]string{
		"cross-zone-load-balancing-enabled": "load_balancing.cross_zone.enabled", "access-log-enabled": "access_logs.s3.enabled",
		"access-log-s3-bucket-name": "access_logs.s3.bucket", "access-log-s3-bucket-prefix": "access_logs.s3.prefix",
	} {
		if value := a.text(name); value != "" {
			p.Attributes[attribute] = value
		}
	}
	p.mapAddresses(a)
	ranges := s.Spec.LoadBalancerSourceRanges
	if len(ranges) == 0 {
		ranges = strings.Fields(strings.ReplaceAll(s.Annotations["service.beta.kubernetes.io/load-balancer-source-ranges"], ",", " "))
	}
	for _, port := range s.Spec.Ports {
		if port.Protocol == "SCTP" {
			return nil, fmt.Errorf("port %d: the protocol must be TCP or UDP", port.Port)
		}
		if err := p.open(strings.ToLower(port.Protocol), port.Port, ranges); err != nil {
			return nil, err
		}
		g := serviceGroup(a, s, port)
		g.Targets = w.targets(*g.Settings.Name)
		if err := p.listen(a, port, g); err != nil {
			return nil, err
		}
	}
	// AWS has these for classic load balancers only, and many charts set them whatever the type.
	return p, a.finish("connection-draining-", "connection-idle-timeout", "access-log-emit-interval")
}

// mapAddresses pairs the subnets with the addresses that the user has chosen.
func (p *plan) mapAddresses(a *annotations) {
	nth := func(name string, i int) *string {
		all := a.list(name)
		if len(all) == len(p.Balancer.Subnets) {
			p.KeepSubnets = false
			return &all[i]
		} else if all != nil {
			a.fail(name, "must have one entry for each of the %d subnets", len(p.Balancer.Subnets))
		}
		return nil
	}
	for i, subnet := range p.Balancer.Subnets {
		p.Balancer.SubnetMappings = append(p.Balancer.SubnetMappings, api.SubnetMapping{SubnetId: &subnet,
			AllocationId: nth("eip-allocations", i), PrivateIPv4Address: nth("private-ipv4-addresses", i)})
	}
	p.Balancer.Subnets = nil
}

func serviceGroup(a *annotations, s kube.Service, port kube.Port) elbv2api.StackGroup {
	targetType := toNodes
	if a.choice("type", "nlb", "nlb-ip", "external") == "nlb-ip" || port.NodePort == 0 {
		targetType = toPods
	}
	targetType = cmp.Or(a.choice("nlb-target-type", toNodes, toPods), targetType)
	attributes := map[string]string{}
	if a.choice("proxy-protocol", "*") != "" {
		attributes["proxy_protocol_v2.enabled"] = "true"
	}
	var checkProtocol, checkPort, checkPath string
	customCheck := slices.ContainsFunc([]string{"protocol", "port", "path", "success-codes"},
		func(name string) bool { return a.text("healthcheck-"+name) != "" })
	switch {
	case targetType == toPods:
	case port.NodePort == 0:
		a.fail("nlb-target-type", "must be ip for a Service without node ports")
	case s.Spec.HealthCheckNodePort != 0: // externalTrafficPolicy: Local
		checkProtocol, checkPort, checkPath = "HTTP", fmt.Sprint(s.Spec.HealthCheckNodePort), "/healthz"
		attributes["preserve_client_ip.enabled"] = "true"
	// A check of the node port would go on to any pod, so a pod on a lost host would take healthy nodes out of service.
	case port.Protocol == "UDP", !customCheck:
		checkProtocol, checkPort, checkPath = "HTTP", proxyHealthPort, "/healthz"
	}
	if s.Spec.SessionAffinity == "ClientIP" {
		attributes["stickiness.enabled"] = "true"
	}
	checkProtocol = cmp.Or(a.choice("healthcheck-protocol", "TCP", "HTTP", "HTTPS"), checkProtocol, "TCP")
	interval := a.number("healthcheck-interval", 10)
	in := api.CreateTargetGroupInput{
		Name: new(groupName(s.Meta, port, targetType, "")), TargetType: new(api.TargetTypeEnumIp),
		Protocol: &port.Protocol, Port: &port.Port,
		HealthCheckProtocol: &checkProtocol, HealthCheckPort: resource.Optional(cmp.Or(a.text("healthcheck-port"), checkPort)),
		HealthCheckIntervalSeconds: &interval, HealthCheckTimeoutSeconds: new(a.number("healthcheck-timeout", min(interval, 5))),
		HealthyThresholdCount:   new(a.number("healthcheck-healthy-threshold", 2)),
		UnhealthyThresholdCount: new(a.number("healthcheck-unhealthy-threshold", 2)),
	}
	if path, codes := a.text("healthcheck-path"), a.text("healthcheck-success-codes"); checkProtocol != "TCP" {
		in.HealthCheckPath, in.Matcher = resource.Optional(cmp.Or(path, checkPath)), &api.Matcher{HttpCode: resource.Optional(codes)}
	}
	return elbv2api.StackGroup{Settings: in, Attributes: merged(attributes, a.pairs("target-group-attributes"))}
}

// listen adds the listener of a port and its group. TCP and UDP on one port share them.
func (p *plan) listen(a *annotations, port kube.Port, g elbv2api.StackGroup) error {
	l := api.CreateListenerInput{Port: &port.Port, Protocol: &port.Protocol, DefaultActions: elbv2api.Forward(*g.Settings.Name)}
	arns, ports, policy, alpn := a.list("ssl-cert"), a.list("ssl-ports"), a.text("ssl-negotiation-policy"), a.list("alpn-policy")
	backend := a.choice("backend-protocol", "tcp", "http", "ssl", "https")
	chosen := func(name string) bool { return name == "*" || name == port.Name || name == fmt.Sprint(port.Port) }
	if arns != nil && port.Protocol == "TCP" && (ports == nil || slices.ContainsFunc(ports, chosen)) {
		l.Protocol, l.Certificates, l.SslPolicy, l.AlpnPolicy = new("TLS"), certificates(arns), resource.Optional(policy), alpn
		if backend == "ssl" || backend == "https" {
			g.Settings.Protocol = l.Protocol
		}
	}
	i := slices.IndexFunc(p.Listeners, func(o elbv2api.StackListener) bool { return *o.Settings.Port == port.Port })
	switch {
	case i < 0:
		p.Listeners, p.Groups = append(p.Listeners, elbv2api.StackListener{Settings: l}), append(p.Groups, g)
	case l.Certificates != nil || p.Listeners[i].Settings.Certificates != nil || !slices.Equal(p.Groups[i].Targets, g.Targets):
		return fmt.Errorf("port %d: TCP and UDP must have the same node port and target port, and no TLS", port.Port)
	default:
		p.Listeners[i].Settings.Protocol, p.Groups[i].Settings.Protocol = new("TCP_UDP"), new("TCP_UDP")
	}
	return nil
}
