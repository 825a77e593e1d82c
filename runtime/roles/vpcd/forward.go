package vpcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

const (
	// patience bounds the answer to a question: guests ask again after 5 seconds.
	patience = 4500 * time.Millisecond
	// cloudPatience is the part of it that the cloud's own server has, which is near.
	cloudPatience = time.Second
	// mostQuestions is how many questions of all guests of this host wait for other servers at once: each takes a socket.
	mostQuestions = 1024
	// mostServers is how many servers of the host's file are asked, as its own programs do.
	mostServers = 3
	// mostUDP is the size of the largest answer by UDP, which no network breaks up.
	mostUDP = 1232
)

// ForwardOptions say whom the guests' resolver asks for names that are not of their VPC.
type ForwardOptions struct {
	// Cloud is the address of the cloud's own DNS server, which is asked first. It knows its own zones alone.
	Cloud string
	// InsiderKey proves to that server which VPC a question comes from. Without it private zones are not answered.
	InsiderKey []byte
	// Servers are the addresses of those that know the world. Without any it is those that HostFile names, as it is then.
	Servers []string
	// HostFile is the host's resolv.conf.
	HostFile string
}

// query is a question with the flags that go along with it.
type query struct {
	name                     string // lower case, with a dot at the end
	typ                      uint16
	signatures, checkingDown bool // the bits DO and CD
	// insider is for the cloud's own server alone.
	insider dnsapi.Insider
}

// forwarder asks other DNS servers, for all guests of this host.
type forwarder struct {
	opts ForwardOptions
	log  *slog.Logger
	// asking has one question for all guests that ask the same. So one that comes back, because a server forwards to the guest's
	// resolver in turn, waits for itself and ends, rather than going round.
	asking singleflight.Group
	places places
	last   atomic.Pointer[string] // the server that answered last
	alone  atomic.Bool            // it was said that there is no server
}

// ask returns the answer to a guest's question, which is shared and not to be changed; nil is a failure.
func (f *forwarder) ask(ctx context.Context, guest string, q query) *dns.Msg {
	if !f.places.take(guest) {
		return nil
	}
	defer f.places.leave(guest)
	answer := f.asking.DoChan(fmt.Sprint(q), func() (any, error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		return f.find(ctx, q), nil
	})
	select {
	case <-ctx.Done():
		return nil
	case a := <-answer:
		reply, _ := a.Val.(*dns.Msg)
		return reply
	}
}

// find asks the cloud's server and, for what that has no zone for, the others. While it is away they are asked as well, but cannot
// deny a name: it may be the cloud's.
func (f *forwarder) find(ctx context.Context, q query) *dns.Msg {
	turn, cancel := context.WithTimeout(ctx, cloudPatience)
	reply, err := exchange(turn, q, f.opts.Cloud, q.insider.Option(f.opts.InsiderKey))
	cancel()
	if q.insider.Mode == dnsapi.PrivateOnly {
		return reply
	}
	away := err != nil || reply.Rcode == dns.RcodeServerFailure
	if !away && !foreign(reply) {
		return reply
	}
	servers := f.servers()
	if none := len(servers) == 0; f.alone.Swap(none) != none && none {
		f.log.Warn("guests cannot resolve internet names: no DNS server is set in network.resolvers or on the host",
			"file", f.opts.HostFile)
	}
	found := f.askInTurn(ctx, q, servers)
	if away && found != nil && found.Rcode == dns.RcodeNameError {
		return nil
	}
	return found
}

// foreign reports whether the cloud's server knows nothing of a name: it has no zone for it, or leaves it to others.
func foreign(reply *dns.Msg) bool {
	delegated := func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeNS }
	return reply.Rcode == dns.RcodeRefused ||
		reply.Rcode == dns.RcodeSuccess && !reply.Authoritative && len(reply.Answer) == 0 && slices.ContainsFunc(reply.Ns, delegated)
}

// servers are those that know the world, the one that answered last first. A cloud's own server is none.
func (f *forwarder) servers() []string {
	all := slices.Clone(f.opts.Servers)
	if len(all) == 0 {
		host, err := dns.ClientConfigFromFile(f.opts.HostFile)
		if err != nil {
			return nil
		}
		for _, s := range host.Servers[:min(len(host.Servers), mostServers)] {
			all = append(all, net.JoinHostPort(s, host.Port))
		}
	}
	all = slices.DeleteFunc(all, func(s string) bool { return s == f.opts.Cloud })
	if last := f.last.Load(); last != nil {
		slices.SortStableFunc(all, func(a, b string) int { return cmp.Compare(rank(a, *last), rank(b, *last)) })
	}
	return all
}

func rank(server, first string) int {
	if server == first {
		return 0
	}
	return 1
}

// askInTurn asks servers until one knows, nil when none does. Those that were silent are asked once more.
func (f *forwarder) askInTurn(ctx context.Context, q query, servers []string) *dns.Msg {
	until, _ := ctx.Deadline()
	for rounds := 2; rounds > 0; rounds-- {
		var silent []string
		for i, server := range servers {
			turns := rounds*len(servers) - i
			turn, cancel := context.WithTimeout(ctx, time.Until(until)/time.Duration(turns))
			reply, err := exchange(turn, q, server)
			cancel()
			switch {
			case err != nil:
				silent = append(silent, server)
			case reply.Rcode == dns.RcodeSuccess, reply.Rcode == dns.RcodeNameError:
				f.last.Store(&server)
				return reply
			}
		}
		servers = silent
	}
	return nil
}

// exchange asks one server by UDP, and by TCP when the answer does not fit or is to another question: somebody guesses. Each time
// the id and the port are new ones.
func exchange(ctx context.Context, q query, server string, options ...dns.EDNS0) (*dns.Msg, error) {
	var faults []error
	for _, network := range []string{"udp", "tcp"} {
		reply, err := exchangeBy(ctx, network, q, server, options...)
		if err == nil && (network == "tcp" || !reply.Truncated) {
			return reply, nil
		}
		faults = append(faults, err)
	}
	return nil, errors.Join(faults...)
}

func exchangeBy(ctx context.Context, network string, q query, server string, options ...dns.EDNS0) (*dns.Msg, error) {
	ask := new(dns.Msg).SetQuestion(q.name, q.typ).SetEdns0(mostUDP, q.signatures)
	ask.CheckingDisabled = q.checkingDown
	ask.IsEdns0().Option = options
	client := &dns.Client{Net: network, Timeout: patience}
	conn, err := client.DialContext(ctx, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	reply, _, err := client.ExchangeWithConnContext(ctx, ask, conn)
	if err != nil {
		return nil, err
	}
	if !reply.Response || len(reply.Question) != 1 || !strings.EqualFold(reply.Question[0].Name, q.name) ||
		reply.Question[0].Qtype != q.typ || reply.Question[0].Qclass != dns.ClassINET {
		return nil, errors.New("the response does not match the query")
	}
	return reply, nil
}

// places bound the questions under way. A guest may have as many as are left free, so that whatever some do there is a place for
// one that has none.
type places struct {
	mu    sync.Mutex
	taken map[string]int // by guest; protected by mu, as is all
	all   int
}

func (p *places) take(guest string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.taken[guest] >= mostQuestions-p.all {
		return false
	}
	if p.taken == nil {
		p.taken = map[string]int{}
	}
	p.taken[guest]++
	p.all++
	return true
}

func (p *places) leave(guest string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all--
	if p.taken[guest]--; p.taken[guest] == 0 {
		delete(p.taken, guest)
	}
}
