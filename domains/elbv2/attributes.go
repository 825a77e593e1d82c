package elbv2

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
)

// Keys of the attributes that have an effect.
const (
	deletionProtection = "deletion_protection.enabled"
	crossZone          = "load_balancing.cross_zone.enabled"
	logsEnabled        = "access_logs.s3.enabled"
	connectionLogs     = "connection_logs.s3.enabled"
	healthCheckLogs    = "health_check_logs.s3.enabled"
	clientKeepAlive    = "client_keep_alive.seconds"
	denyInternetIPv6   = "ipv6.deny_all_igw_traffic"
	idleTimeout        = "idle_timeout.timeout_seconds"
	http2Enabled       = "routing.http2.enabled"
	dropInvalidHeaders = "routing.http.drop_invalid_header_fields.enabled"
	preserveHost       = "routing.http.preserve_host_header.enabled"
	tlsHeaders         = "routing.http.x_amzn_tls_version_and_cipher_suite.enabled"
	xffClientPort      = "routing.http.xff_client_port.enabled"
	xffMode            = "routing.http.xff_header_processing.mode"

	tcpIdleTimeout = "tcp.idle_timeout.seconds"
	serverHeader   = "routing.http.response.server.enabled"

	deregistrationDelay = "deregistration_delay.timeout_seconds"
	closeDeregistered   = "deregistration_delay.connection_termination.enabled"
	closeUnhealthy      = "target_health_state.unhealthy.connection_termination.enabled"
	unhealthyDraining   = "target_health_state.unhealthy.draining_interval_seconds"
	stickiness          = "stickiness.enabled"
	stickinessType      = "stickiness.type"
	appCookie           = "stickiness.app_cookie.cookie_name"
	slowStart           = "slow_start.duration_seconds"
	algorithm           = "load_balancing.algorithm.type"
	proxyProtocol       = "proxy_protocol_v2.enabled"
	preserveClient      = "preserve_client_ip.enabled"
	dnsFailover         = "target_group_health.dns_failover.minimum_healthy_targets."
	failOpen            = "target_group_health.unhealthy_state_routing.minimum_healthy_targets."
)

const anomalyMitigation = "load_balancing.algorithm.anomaly_mitigation"

// setting is an attribute's default and the values that it may have.
type setting struct {
	initial string
	allows  func(string) bool
	wants   string // for the error
	// extended means that any value but the default needs formats.ExtendedSettings. With noEffect it is only stored.
	extended, noEffect bool
}

func extended(s setting) setting {
	s.extended = true
	return s
}

func withoutEffect(s setting) setting {
	s.noEffect = true
	return extended(s)
}

// choice has its default first.
func choice(values ...string) setting {
	return setting{initial: values[0], allows: func(v string) bool { return slices.Contains(values, v) },
		wants: "'" + strings.Join(values, "' or '") + "'"}
}

func toggle(initial bool) setting { return choice(fmt.Sprint(initial), fmt.Sprint(!initial)) }

// fixed is for a feature that this cloud lacks: tools set every attribute to its default.
func fixed(value string) setting {
	s := choice(value)
	s.wants += ", the only value that this cloud supports"
	return s
}

// number also takes the words in off.
func number(initial string, low, high int, off ...string) setting {
	return setting{initial: initial, allows: func(v string) bool {
		n, err := strconv.Atoi(v)
		return err == nil && low <= n && n <= high || slices.Contains(off, v)
	}, wants: strings.Join(append([]string{fmt.Sprintf("between %d and %d inclusive", low, high)}, off...), " or ")}
}

func printable(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c < ' ' || c > '~' })
}

func text(limit int) setting {
	return setting{allows: func(v string) bool { return len(v) <= limit && printable(v) },
		wants: fmt.Sprintf("at most %d printable ASCII characters", limit)}
}

// attributes are those of one resource.
type attributes struct {
	of       *entity
	settings map[string]setting
}

// get returns "" for an attribute that the resource does not have.
func (a attributes) get(key string) string {
	return cmp.Or(a.of.Attributes[key], a.settings[key].initial)
}

func (a attributes) on(key string) bool { return a.get(key) == "true" }

// number returns 0 for "off".
func (a attributes) number(key string) int {
	n, _ := strconv.Atoi(a.get(key))
	return n
}

func (a attributes) minimum(prefix string) dataplane.Minimum {
	return dataplane.Minimum{Count: a.number(prefix + "count"), Percent: a.number(prefix + "percentage")}
}

func (b *balancer) attributes() attributes {
	settings := map[string]setting{
		deletionProtection: toggle(false), logsEnabled: toggle(false), denyInternetIPv6: toggle(b.internal()),
		"zonal_shift.config.enabled": withoutEffect(toggle(false)),
	}
	for _, log := range balancerLogs() {
		if log.kind == dataplane.AccessLog || !b.network() {
			settings[log.key("bucket")] = text(63)
			settings[log.key("prefix")] = text(512)
		}
	}
	if b.network() {
		maps.Copy(settings, map[string]setting{
			crossZone: toggle(false),
			"dns_record.client_routing_policy": withoutEffect(
				choice("any_availability_zone", "availability_zone_affinity", "partial_availability_zone_affinity")),
			"secondary_ips.auto_assigned.per_subnet": withoutEffect(number("0", 0, 7)),
		})
		return attributes{&b.entity, settings}
	}
	maps.Copy(settings, map[string]setting{
		crossZone: choice("true"), idleTimeout: number("60", 1, 4000), http2Enabled: toggle(true),
		dropInvalidHeaders: toggle(false), preserveHost: toggle(false), tlsHeaders: toggle(false),
		xffClientPort: toggle(false), xffMode: choice("append", "preserve", "remove"),
		connectionLogs: extended(toggle(false)), healthCheckLogs: extended(toggle(false)),
		clientKeepAlive: extended(number(fmt.Sprint(dataplane.DefaultClientKeepAlive), 60, week)),
		// "strictest" promises checks that HAProxy does not make.
		"routing.http.desync_mitigation_mode": withoutEffect(choice("defensive", "monitor")),
		"waf.fail_open.enabled":               withoutEffect(toggle(false)),
	})
	return attributes{&b.entity, settings}
}

// responseHeaders are those that a listener can set, by their attributes' keys.
func responseHeaders() map[string]string {
	headers := map[string]string{}
	for name := range strings.FieldsSeq(`strict-transport-security content-security-policy x-content-type-options
		x-frame-options access-control-allow-origin access-control-allow-methods access-control-allow-headers
		access-control-allow-credentials access-control-expose-headers access-control-max-age`) {
		headers["routing.http.response."+strings.ReplaceAll(name, "-", "_")+".header_value"] = name
	}
	return headers
}

// defaultTCPIdle is in seconds.
const defaultTCPIdle = 350

func (l *listener) attributes() attributes {
	settings := map[string]setting{}
	switch l.Protocol {
	case dataplane.TCP, dataplane.TCPUDP:
		settings[tcpIdleTimeout] = number(fmt.Sprint(defaultTCPIdle), 60, 6000)
	case dataplane.HTTP, dataplane.HTTPS:
		settings[serverHeader] = toggle(true)
		for key := range responseHeaders() {
			settings[key] = text(1024)
		}
	}
	return attributes{&l.entity, settings}
}

// week is the longest stickiness, in seconds.
const week = 7 * 24 * 3600

func (g *group) attributes() attributes {
	if g.forFunction() {
		return attributes{&g.entity, map[string]setting{multiValueHeaders: toggle(false)}}
	}
	settings := map[string]setting{
		deregistrationDelay: number("300", 0, 3600), stickiness: toggle(false),
		crossZone:             choice("use_load_balancer_configuration", "true", "false"),
		dnsFailover + "count": number("1", 1, maxTargets, "off"), dnsFailover + "percentage": number("off", 1, 100, "off"),
		failOpen + "count": number("1", 1, maxTargets), failOpen + "percentage": number("off", 1, 100, "off"),
	}
	if isHTTP(g.Protocol) {
		maps.Copy(settings, map[string]setting{
			stickinessType: choice("lb_cookie", "app_cookie"), appCookie: text(256), slowStart: number("0", 30, 900, "0"),
			algorithm: choice("round_robin", "least_outstanding_requests", "weighted_random"),

			"stickiness.lb_cookie.duration_seconds":  number("86400", 1, week),
			"stickiness.app_cookie.duration_seconds": number("86400", 1, week),
			anomalyMitigation:                        withoutEffect(choice("off", "on")),
		})
		return attributes{&g.entity, settings}
	}
	maps.Copy(settings, map[string]setting{
		stickinessType: choice("source_ip"), proxyProtocol: toggle(false), closeUnhealthy: toggle(true),
		preserveClient: toggle(g.Type != api.TargetTypeEnumIp), closeDeregistered: toggle(false),
		unhealthyDraining: extended(number("0", 0, 360_000)),
	})
	if dataplane.HasUDP(g.Protocol) || g.Type == api.TargetTypeEnumAlb {
		settings[preserveClient], settings[proxyProtocol] = choice("true"), fixed("false")
	}
	if dataplane.HasUDP(g.Protocol) {
		settings[closeDeregistered] = fixed("true")
	}
	if g.ipv6() {
		settings[preserveClient] = fixed("false")
	}
	return attributes{&g.entity, settings}
}
