package dataplane

import (
	"fmt"
	"hash/crc32"
	"maps"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
)

func (r *renderer) backend(g *Group, health Health) {
	r.section("backend " + g.ID)
	r.line("timeout server %ds", g.IdleTimeout)
	// AWS's 10 seconds, spent on several targets: one that has lost its host is healthy until its checks say otherwise.
	// With TLS the timeout includes the handshake, for which a busy target may need longer.
	if !Encrypted(g.Protocol) {
		r.line("timeout connect 2s")
		r.line("retries 4")
	}
	switch {
	case g.Stickiness == "source_ip":
		r.line("balance source")
		r.line("hash-type consistent")
	case g.Algorithm == "least_outstanding_requests":
		r.line("balance leastconn")
	case g.Algorithm == "weighted_random":
		r.line("balance random(1)")
	default:
		r.line("balance roundrobin")
	}
	if g.sidelines() {
		r.line("timeout check 2s")
		r.line("option allbackups")
	}
	if g.KeepClient {
		r.line("source 0.0.0.0 usesrc clientip")
	}
	if !r.config.Network {
		// AWS has 503 for a group without targets and 502 for one that fails; HAProxy has 503 for both.
		r.line("http-request return status 503 if { nbsrv eq 0 } !{ stopping }") // a replaced worker counts none
		r.line("errorfile 503 " + failureFile)
		r.forwardedFor()
		r.stickiness(g)
	}
	serving, taken := g.serving(health), map[uint32]bool{0: true}
	reachable := maps.Clone(serving)
	outages := g.withoutOutages(reachable, r.outages)
	for _, t := range g.Targets {
		// The consistent hash goes by this number, so it must not depend on the target's place in the list.
		number := crc32.ChecksumIEEE([]byte(t.ID)) >> 2
		for taken[number] {
			number++
		}
		taken[number] = true
		s := server{enabled: reachable[t.ID], closed: g.closes(t, serving, health), closeRemoved: g.CloseRemoved}
		if outages[t.Address] == Stalled && !r.config.Network {
			s.closed = true // its requests fail now instead of at the idle timeout, and are not repeated
		}
		options := func(id uint32) string {
			return fmt.Sprintf("%s:%d id %d %s", t.Address.Addr(), t.Address.Port(), id, r.serverOptions(g))
		}
		s.options = options(number)
		if g.sidelines() {
			spare := s
			spare.options = options(number+spareIDs) + " backup"
			r.server(g, t.ID+spareSuffix, spare)
			s.options += fmt.Sprintf(" check port %d %s", g.ProbePort(t), sidelineOptions)
			s.checked = true
		}
		r.server(g, t.ID, s)
	}
}

const (
	// sidelineOptions take a server out of the rotation when a connection to it fails, and put it back as soon as it
	// accepts a TCP connection. HAProxy needs a periodic check for that, which is rare while the server works.
	// The first check after a failure is immediate, so that one client's failure does not move other, sticky clients.
	sidelineOptions = "observe layer4 error-limit 1 on-error mark-down rise 1 fall 1 " +
		"inter 10m fastinter 10ms downinter 500ms"
	// Each such server has a spare with the same address, which HAProxy uses only while all servers are sidelined.
	// So sidelining never fails a request that a retry could have served.
	spareSuffix = "-spare"
	// spareIDs is added to a server's number, which has 30 bits, to number its spare.
	spareIDs = 1 << 30
)

// sidelines reports whether the group's algorithm needs sidelineOptions. A retry avoids only the server that has just
// failed. Round robin moves on anyway, but the other algorithms can alternate between two dead targets: these have the
// fewest connections, or are neighbours on the hash ring.
func (g *Group) sidelines() bool {
	return g.Stickiness == "source_ip" || g.Algorithm == "least_outstanding_requests" ||
		g.Algorithm == "weighted_random"
}

// ProbePort is where a target that has failed is probed. If targets see the clients' addresses, their security groups
// need to admit the balancer only on the port of the health check.
func (g *Group) ProbePort(t Target) uint16 {
	if g.KeepClient && g.Check.Port != 0 {
		return g.Check.Port
	}
	return t.Address.Port()
}

func (r *renderer) server(g *Group, name string, s server) {
	r.servers[g.ID+"/"+name] = s
	fmt.Fprintf(&r.text, "  server %s %s", name, s.options)
	if !s.enabled {
		r.text.WriteString(" disabled")
	}
	r.text.WriteString("\n")
}

// closes reports whether a target loses the connections that it has.
func (g *Group) closes(t Target, serving map[string]bool, health Health) bool {
	return g.CloseUnhealthy && !serving[t.ID] && health[t.ID].State == elbv2api.Unhealthy
}

func (r *renderer) serverOptions(g *Group) string {
	options := "weight 20" // slow start raises it in steps of one
	if !r.config.Network {
		// Servers added at run time have no defaults. HAProxy closes an unused connection at the third purge.
		options += fmt.Sprintf(" pool-max-conn -1 pool-purge-delay %dms", g.IdleTimeout*1000/3)
	}
	if Encrypted(g.Protocol) {
		options += " ssl verify none" // as at AWS: the VPC authenticates a target's address
	}
	if g.Version == HTTP2 || g.Version == GRPC {
		options += " proto h2"
		if Encrypted(g.Protocol) {
			options += " alpn h2"
		}
	}
	if g.SlowStart > 0 {
		options += fmt.Sprintf(" slowstart %ds", g.SlowStart)
	}
	if g.ProxyProtocol {
		options += " send-proxy-v2"
	}
	return options
}

// forwardedFor is in the backend so that rules see the header as the client sent it.
func (r *renderer) forwardedFor() {
	switch r.config.HTTP.ForwardedFor {
	case "remove":
		r.line("http-request del-header X-Forwarded-For")
	case "append":
		const sent = "{ req.fhdr_cnt(x-forwarded-for) eq 1 }" // after several lines the client gets one more
		client := "%ci"
		if r.config.HTTP.ClientPort {
			client += ":%cp"
		}
		r.line(`http-request set-header X-Forwarded-For "%%[req.fhdr(x-forwarded-for)], %s" if %s`, client, sent)
		r.line("http-request add-header X-Forwarded-For %s unless %s", client, sent)
	}
}

// stickiness does without HAProxy's own cookies, which servers that are added at run time cannot have.
func (r *renderer) stickiness(g *Group) {
	switch g.Stickiness {
	case "lb_cookie":
		r.readCookie("txn.target", "AWSALB", "")
		r.setCookie("AWSALB", "%s", fmt.Sprint(g.StickFor), "")
	case "app_cookie":
		r.readCookie("txn.target", "AWSALBAPP-0", "{ req.cook("+escape(g.AppCookie)+") -m found }")
		r.setCookie("AWSALBAPP-0", "%s", fmt.Sprint(g.StickFor),
			"if { res.cook("+escape(g.AppCookie)+") -m found } || { var(txn.target) -m found }")
	default:
		return
	}
	r.line("use-server %%[var(txn.target)] if { var(txn.target) -m found }")
}

// readCookie sets a variable from a cookie "<value>.<expiry in Unix time>" that has not expired.
func (r *renderer) readCookie(variable, cookie, also string) {
	r.line("http-request set-var(txn.now) date")
	for _, name := range []string{cookie + "CORS", cookie} {
		r.line("http-request set-var(%s) req.cook(%s),field(1,.) if { req.cook(%[2]s),field(2,.),sub(txn.now) -m int ge 0 } %s",
			variable, name, also)
	}
}

// setCookie also sets the twin that browsers send in cross-site requests. Clients keep both for a week, as at AWS.
func (r *renderer) setCookie(cookie, value, seconds, when string) {
	rest := fmt.Sprintf("%s.%%[date,add(%s)]; Max-Age=604800; Path=/", value, seconds)
	r.line(`http-response add-header Set-Cookie "%s=%s" %s`, cookie, rest, when)
	r.line(`http-response add-header Set-Cookie "%sCORS=%s; SameSite=None; Secure" %s`, cookie, rest, when)
}
