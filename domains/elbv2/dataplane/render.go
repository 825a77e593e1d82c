package dataplane

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Files of a Rendering, and HAProxy's admin socket, relative to its working directory.
const (
	MainFile    = "haproxy.cfg"
	AdminSocket = "admin.sock"
	weightsFile = "weights.map"
	failureFile = "502.http"
)

// Rendering is a Config with the health of its targets, as the engines take it.
type Rendering struct {
	// Files are HAProxy's, by name.
	Files map[string]string
	// Nftables is the rule set of a network load balancer.
	Nftables string
	// Datagrams are the targets that may keep their UDP flows, by the listener's port.
	Datagrams map[int32]map[netip.AddrPort]bool

	// shape is what only a reload can change; the runtime API can change the rest.
	shape        string
	servers      map[string]server // by "<backend>/<name>"
	weights      map[string]string // by rule
	certificates map[string]string // by file
}

type server struct {
	options      string
	enabled      bool
	closed       bool // it is to have no connections
	closeRemoved bool
	checked      bool // its options include a check
}

// Environment is what a rendering depends on besides its Config.
type Environment struct {
	// Dir is HAProxy's working directory.
	Dir string
	// Root says that HAProxy starts as root.
	Root bool
	// Connections is how many clients may be connected at once.
	Connections int
	// AuthSocket is the abstract unix socket at which the supervisor authenticates requests.
	AuthSocket string
	// FunctionSocket is the one at which it takes the requests for functions.
	FunctionSocket string
	// Outages are the targets that get no new traffic whatever their health.
	Outages Outages
}

type renderer struct {
	*Rendering
	config      *Config
	outages     Outages
	text, fixed strings.Builder // the main file, and the same without servers
}

// Render is a pure function. Texts of users are escaped, so none can add a directive or an expression.
func Render(c *Config, health Health, env Environment) *Rendering {
	r := &renderer{config: c, outages: env.Outages, Rendering: &Rendering{
		Files: map[string]string{}, servers: map[string]server{}, weights: map[string]string{},
		certificates: map[string]string{},
	}}
	r.global(env)
	for _, l := range c.Listeners {
		if l.Protocol != UDP {
			r.listener(l.routed())
		}
	}
	for _, g := range c.Groups {
		if g.Function != nil {
			r.functionBackend(&g, env.FunctionSocket)
		} else if g.Protocol != UDP {
			r.backend(&g, health)
		}
		if c.hasTwin(&g) {
			g.ID, g.KeepClient = g.ID+twinSuffix, false
			r.backend(&g, health)
		}
	}
	if c.Network {
		r.nftables(health)
	}
	r.Files[MainFile], r.shape = r.text.String(), r.fixed.String()
	return r.Rendering
}

const twinSuffix = "-ipv6"

// hasTwin reports whether a group needs a second backend for IPv6 clients, whose addresses its targets cannot be given.
func (c *Config) hasTwin(g *Group) bool { return g.KeepClient && len(c.Addresses) > 1 }

// groupOf returns the one group of a network load balancer's listener.
func (c *Config) groupOf(l *Listener) *Group {
	return &c.Groups[slices.IndexFunc(c.Groups, func(g Group) bool { return g.ID == l.Rules[0].Forward[0].Group })]
}

func (r *renderer) write(text string) {
	r.text.WriteString(text)
	r.fixed.WriteString(text)
}

func (r *renderer) section(title string) { r.write("\n" + title + "\n") }

func (r *renderer) line(format string, args ...any) {
	r.write("  " + strings.TrimSpace(fmt.Sprintf(format, args...)) + "\n")
}

// nobody is the user and group of workers.
const nobody = 65534

func (r *renderer) global(env Environment) {
	r.write("global\n")
	r.line("stats socket %s mode 600 level admin expose-fd listeners", escape(env.Dir+"/"+AdminSocket))
	r.line("nbthread %d", max(r.config.Threads, 1))
	r.line("maxconn %d", env.Connections)
	r.line("expose-experimental-directives") // normalize-uri
	// Only root may send from a client's address.
	if env.Root && !slices.ContainsFunc(r.config.Groups, func(g Group) bool { return g.KeepClient && g.Protocol != UDP }) {
		r.line("uid %d", nobody)
		r.line("gid %d", nobody)
	}
	if !r.config.Network {
		r.line("tune.bufsize %d", r.config.BufferSize())
	}
	if r.config.Authenticates() {
		r.loadScript(env)
	}
	r.section("defaults")
	r.line("timeout connect 10s")
	r.line("retries 2")
	r.line("option redispatch 1")
	if r.config.Network {
		r.line("mode tcp")
		r.line("option contstats") // otherwise the bytes of a connection are counted when it ends
		return
	}
	r.line("mode http")
	r.line("option idle-close-on-response")
	// A connection to a target that has lost its host ends after 8 seconds, before it is reused or waited on for long.
	r.line("option srvtcpka")
	r.line("srvtcpka-idle 4s")
	r.line("srvtcpka-intvl 1s")
	r.line("srvtcpka-cnt 4")
	r.Files[failureFile] = "HTTP/1.1 502 Bad Gateway\r\nContent-Type: text/plain\r\nContent-Length: 16\r\n\r\n502 Bad Gateway\n"
}

// escape makes one word of HAProxy's configuration.
func escape(text string) string {
	if text == "" {
		return `""`
	}
	var out strings.Builder
	for _, b := range []byte(text) {
		if b <= ' ' || b > '~' || strings.IndexByte(`"'#\`, b) >= 0 {
			fmt.Fprintf(&out, `\x%02x`, b)
		} else {
			out.WriteByte(b)
		}
	}
	return out.String()
}

// literal keeps a text from being read as a log format.
func literal(text string) string { return strings.ReplaceAll(text, "%", "%%") }
