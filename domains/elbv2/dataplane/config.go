package dataplane

import "net/netip"

// Config is all that one appliance needs to serve. IDs are hexadecimal, and times are in seconds.
type Config struct {
	// Name is the balancer's in access logs, such as "app/web/0123456789abcdef".
	Name string `json:"name"`
	// Network is true of a network load balancer.
	Network bool `json:"network,omitzero"`
	// Addresses are the appliance's own, the IPv4 one first.
	Addresses []netip.Addr `json:"addresses"`
	// IPv6Clients, if any, are the only ranges that may connect by IPv6.
	IPv6Clients []netip.Prefix `json:"ipv6_clients,omitzero"`
	Threads     int            `json:"threads"`
	AccessLogs  bool           `json:"access_logs,omitzero"`
	HTTP        HTTPOptions    `json:"http,omitzero"`
	Listeners   []Listener     `json:"listeners,omitzero"`
	Groups      []Group        `json:"groups,omitzero"`

	// Supervisors below LevelPipelines ignore the fields that follow.
	ConnectionLogs  bool `json:"connection_logs,omitzero"`
	HealthCheckLogs bool `json:"health_check_logs,omitzero"`
	// ClientKeepAlive is the age after which a client's HTTP/1 connection ends with its next response; 0 is no limit.
	ClientKeepAlive int `json:"client_keep_alive,omitzero"`
	// Authentication is set if a rule authenticates requests.
	Authentication *Authentication `json:"authentication,omitzero"`
	// Leaving asks for Report.Idle. Supervisors of earlier releases ignore it.
	Leaving bool `json:"leaving,omitzero"`
}

// Leave makes the appliance end each HTTP connection after its next response. The change takes a reload, and the
// replaced worker does that to the connections that are open, with GOAWAY for HTTP/2.
func (c *Config) Leave() {
	c.Leaving = true
	if !c.Network {
		c.ClientKeepAlive = 1
	}
}

// HTTPOptions are the routing attributes of an application load balancer.
type HTTPOptions struct {
	DropInvalidHeaders bool `json:"drop_invalid_headers,omitzero"`
	PreserveHost       bool `json:"preserve_host,omitzero"`
	TLSHeaders         bool `json:"tls_headers,omitzero"`
	ClientPort         bool `json:"client_port,omitzero"`
	// ForwardedFor is "append", "preserve" or "remove".
	ForwardedFor string `json:"forwarded_for,omitzero"`
}

// Protocols of listeners, target groups and health checks, and the versions of HTTP, by AWS's names.
const (
	HTTP   = "HTTP"
	HTTPS  = "HTTPS"
	TCP    = "TCP"
	TLS    = "TLS"
	UDP    = "UDP"
	TCPUDP = "TCP_UDP"

	HTTP1 = "HTTP1"
	HTTP2 = "HTTP2"
	GRPC  = "GRPC"
)

// Encrypted reports whether a protocol uses TLS.
func Encrypted(protocol string) bool { return protocol == HTTPS || protocol == TLS }

// HasUDP reports whether a protocol carries datagrams.
func HasUDP(protocol string) bool { return protocol == UDP || protocol == TCPUDP }

// Listener is a port of the balancer.
type Listener struct {
	ID          string `json:"id"`
	Port        int32  `json:"port"`
	Protocol    string `json:"protocol"`
	IdleTimeout int    `json:"idle_timeout"`
	// Certificates have a chain and its key in PEM each. The first is for clients that no other one fits.
	Certificates []string `json:"certificates,omitzero"`
	// Policy is the name of one of Policies.
	Policy string `json:"policy,omitzero"`
	// ALPN is a comma-separated list in the order of preference.
	ALPN string `json:"alpn,omitzero"`
	// Headers are set in every response.
	Headers map[string]string `json:"headers,omitzero"`
	// ServerHeader names the balancer in the responses that its rules make.
	ServerHeader bool `json:"server_header,omitzero"`
	// Rules are in the order of evaluation. The last has no conditions.
	Rules []Rule `json:"rules"`
}

// Rule has exactly one of Forward, Redirect and Fixed. All of its conditions must hold.
type Rule struct {
	ID         string      `json:"id"`
	Priority   int32       `json:"priority,omitzero"`
	Conditions []Condition `json:"conditions,omitzero"`
	Action
	// Pipeline takes the place of Action. Set it with WithPipeline.
	Pipeline *Pipeline `json:"pipeline,omitzero"`
}

// Action is what a rule does with a request.
type Action struct {
	Forward []Share `json:"forward,omitzero"`
	// StickFor keeps a client with one group of Forward for that long.
	StickFor int32     `json:"stick_for,omitzero"`
	Redirect *Redirect `json:"redirect,omitzero"`
	Fixed    *Fixed    `json:"fixed,omitzero"`
}

// The fields of conditions.
const (
	FieldHost   = "host-header"
	FieldPath   = "path-pattern"
	FieldHeader = "http-header"
	FieldMethod = "http-request-method"
	FieldQuery  = "query-string"
	FieldSource = "source-ip"
)

// Condition holds if any of its values matches.
type Condition struct {
	Field  string `json:"field"`
	Header string `json:"header,omitzero"`
	// Values may have the wildcards * and ?.
	Values  []string `json:"values,omitzero"`
	Regexes []string `json:"regexes,omitzero"`
	// Keys go with the Values of FieldQuery, one each; "" is any key.
	Keys []string `json:"keys,omitzero"`
}

// Share is a target group's part of a rule's requests.
type Share struct {
	Group  string `json:"group"`
	Weight int32  `json:"weight"`
}

// Redirect has the parts of a URL, with AWS's variables such as #{host}.
type Redirect struct {
	Protocol string `json:"protocol"`
	Host     string `json:"host"`
	Port     string `json:"port"`
	Path     string `json:"path"`
	Query    string `json:"query"`
	Status   string `json:"status"`
}

// Fixed is a response that the balancer makes itself.
type Fixed struct {
	Status      string `json:"status"`
	ContentType string `json:"content_type,omitzero"`
	Body        string `json:"body,omitzero"`
}

// Group is a target group with the targets that this appliance may use.
type Group struct {
	ID            string `json:"id"`
	ARN           string `json:"arn"`
	Protocol      string `json:"protocol"`
	Version       string `json:"version,omitzero"`
	Algorithm     string `json:"algorithm,omitzero"`
	IdleTimeout   int    `json:"idle_timeout"`
	SlowStart     int    `json:"slow_start,omitzero"`
	ProxyProtocol bool   `json:"proxy_protocol,omitzero"`
	KeepClient    bool   `json:"keep_client,omitzero"`
	// Stickiness is "", "lb_cookie", "app_cookie" or "source_ip".
	Stickiness string `json:"stickiness,omitzero"`
	StickFor   int    `json:"stick_for,omitzero"`
	AppCookie  string `json:"app_cookie,omitzero"`
	// CloseRemoved and CloseUnhealthy end the connections of a target that has drained, or has become unhealthy.
	CloseRemoved   bool `json:"close_removed,omitzero"`
	CloseUnhealthy bool `json:"close_unhealthy,omitzero"`
	// With fewer healthy targets than FailOpen the unhealthy ones get traffic, too.
	FailOpen Minimum  `json:"fail_open"`
	Check    Check    `json:"check"`
	Targets  []Target `json:"targets,omitzero"`
	// Function takes the place of Targets. Supervisors below LevelFunctions see a group without targets.
	Function *Function `json:"function,omitzero"`
}

// Minimum is a bound on the healthy targets of a group.
type Minimum struct {
	Count   int `json:"count"`
	Percent int `json:"percent,omitzero"`
}

// Met reports whether enough targets are healthy.
func (m Minimum) Met(healthy, all int) bool {
	return healthy >= m.Count && healthy*100 >= m.Percent*all
}

// Check is a health check.
type Check struct {
	// Disabled is possible only for a function.
	Disabled bool   `json:"disabled,omitzero"`
	Protocol string `json:"protocol"`
	// Port 0 is that of the traffic.
	Port uint16 `json:"port,omitzero"`
	Path string `json:"path,omitzero"`
	// Codes are the HTTP or gRPC codes of success, such as "200,202" or "200-299".
	Codes     string `json:"codes,omitzero"`
	Interval  int32  `json:"interval"`
	Timeout   int32  `json:"timeout"`
	Healthy   int32  `json:"healthy"`
	Unhealthy int32  `json:"unhealthy"`
}

// Target is one registration of a target. Its ID is random, so a cookie with it tells nothing about the target.
type Target struct {
	ID       string         `json:"id"`
	Address  netip.AddrPort `json:"address"`
	Draining bool           `json:"draining,omitzero"`
}
