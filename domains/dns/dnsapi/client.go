package dnsapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/seal"
)

const (
	// queryTimeout bounds one query to the node's own DNS server.
	queryTimeout = 2 * time.Second
	// insiderKeyFile, in the data directory, lets the DNS server trust the other roles of its node.
	insiderKeyFile = "resolver.key"
)

// ZoneKeyCall gets the key of SigningKeyUse for a DNS server that runs without a daemon, and so has no sealing key.
var ZoneKeyCall = rpc.Method[rpc.None, []byte]{
	Subject:  "spinifex.dns.zonekey",
	Route:    rpc.AllDaemons,
	From:     []rpc.Role{rpc.DNS},
	Request:  rpc.Empty{},
	Response: rpc.ValueOnly[[]byte]{Codec: rpc.Raw[[]byte]{}},
}

// LoadInsiderKey returns the node's key for Insider, and creates it if necessary. Only private zones need the key, so a
// failure is logged and the result is nil.
func LoadInsiderKey(dataDir string, log *slog.Logger) []byte {
	var key []byte
	file, err := seal.LoadOrCreate(filepath.Join(dataDir, insiderKeyFile))
	if err == nil {
		key, err = file.Derive("dns insider")
	}
	if err != nil {
		log.Error("cannot load the resolver key; this node does not serve private hosted zones", "error", err)
	}
	return key
}

// Client queries the DNS server of its own node, without recursion.
type Client struct {
	// Addr returns the address at which the server can be reached.
	Addr func() string
	// InsiderKey returns the result of LoadInsiderKey.
	InsiderKey func() []byte
}

// Query returns the response code, such as "NOERROR", and the values of the requested type in zone file format.
func (c Client) Query(ctx context.Context, name, typ string) (rcode string, values []string, err error) {
	response, err := c.Exchange(ctx, name, typ)
	if err != nil {
		return "", nil, err
	}
	return dns.RcodeToString[response.Rcode], answerValues(response, typ), nil
}

// Explain is Query on behalf of a client's network. It also returns the server's routing decisions.
func (c Client) Explain(
	ctx context.Context, name, typ string, client netip.Prefix,
) (rcode string, values, decisions []string, err error) {
	options := []dns.EDNS0{Insider{Mode: Explain}.Option(c.InsiderKey())}
	if client.IsValid() {
		subnet := &dns.EDNS0_SUBNET{Family: 1, SourceNetmask: uint8(client.Bits()), Address: client.Addr().AsSlice()}
		if client.Addr().Is6() {
			subnet.Family = 2
		}
		options = append(options, subnet)
	}
	response, err := c.Exchange(ctx, name, typ, options...)
	if err != nil {
		return "", nil, nil, err
	}
	for _, record := range response.Extra {
		if note, ok := record.(*dns.TXT); ok {
			decisions = append(decisions, note.Txt...)
		}
	}
	return dns.RcodeToString[response.Rcode], answerValues(response, typ), decisions, nil
}

// Exchange returns the whole response to a query. It repeats the query over TCP if the response is truncated.
func (c Client) Exchange(ctx context.Context, name, typ string, options ...dns.EDNS0) (*dns.Msg, error) {
	qtype, ok := dns.StringToType[typ]
	if !ok {
		return nil, fmt.Errorf("query DNS for %s: unknown type %q", name, typ)
	}
	query := new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype)
	query.RecursionDesired = false
	client := &dns.Client{Timeout: queryTimeout}
	if len(options) > 0 {
		client.Net = "tcp" // a datagram would silently drop an additional section that does not fit
		query.SetEdns0(dns.DefaultMsgSize, false).IsEdns0().Option = options
	}
	response, _, err := client.ExchangeContext(ctx, query, c.Addr())
	if err == nil && response.Truncated {
		client.Net = "tcp"
		response, _, err = client.ExchangeContext(ctx, query, c.Addr())
	}
	if err != nil {
		return nil, fmt.Errorf("query DNS for %s %s: %w", name, typ, err)
	}
	return response, nil
}

func answerValues(response *dns.Msg, typ string) []string {
	var values []string
	for _, record := range response.Answer {
		if record.Header().Rrtype == dns.StringToType[typ] {
			values = append(values, strings.TrimPrefix(record.String(), record.Header().String()))
		}
	}
	return values
}
