package hosted

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
)

// The labels of the sites. The cloud's DNS has a wildcard name for each.
const (
	FunctionURLLabel = "lambda-url"
	ExecuteAPILabel  = "execute-api"
)

// Site serves tenants' own HTTP endpoints. It gets every request for the hosts ID.LABEL.REGION.BASE_DOMAIN and
// ID.LABEL.localhost, whatever its path, method and Authorization header.
//
// It also gets the paths below /_/LABEL/ID on the gateway's own hosts, for clients that cannot resolve those names.
// There the gateway sandboxes the response and removes cookies, because the origin is the console's.
type Site struct {
	Label string
	// Service is the signing name, for signatures, logs and metrics.
	Service string
	// Certificate returns the certificate of a custom domain, or nil if the site has no such domain. The site then gets
	// the requests for that host on that TLS connection. It is called in handshakes and for each such request, with any
	// name that a client sends except the cloud's own and Amazon's, so it must be cheap. It may be nil.
	Certificate func(ctx context.Context, host string) *tls.Certificate
	// Serve answers a request, errors included. w is an http.Flusher. The path of r has no /_/LABEL/ID.
	Serve func(w http.ResponseWriter, r *http.Request, visit Visit)
}

// Visit is what the gateway knows of a request for a Site.
type Visit struct {
	// ID is the first label of the host, in lower case. It is empty for a custom domain, and may be any text.
	ID string
	// Host is the host name in lower case, without a port.
	Host      string
	RequestID string
	Gate      SiteGate
}

// SiteGate is the Gate of a Site. Call ReadBody first, and then Signed or Anonymous.
type SiteGate interface {
	Gate
	// ReadBody reads the body within the gateway's memory bounds. Its error has the status 413 above limit bytes.
	ReadBody(limit int64) ([]byte, error)
	// Anonymous admits an unauthenticated request for a resource of an account, and calls Hold. Permit then evaluates
	// the resource's policy for the anonymous principal.
	Anonymous(account string) (*aws.Call, error)
}

// SiteURL returns the URL of a site's host, without a trailing slash, for a client that has reached the gateway at
// endpoint: aws.Call.Endpoint or Caller.URL, which may be empty.
func SiteURL(endpoint, id, label, region, baseDomain string) string {
	site := url.URL{Scheme: "https", Host: id + "." + label + "." + region + "." + baseDomain}
	reached, err := url.Parse(endpoint)
	switch {
	case err != nil:
		return site.String()
	case isLoopback(reached.Hostname()):
		site = url.URL{Scheme: reached.Scheme, Host: id + "." + label + ".localhost"}
	case reached.Scheme != "https":
		return site.String()
	}
	if port := reached.Port(); port != "" {
		site.Host = net.JoinHostPort(site.Host, port)
	}
	return site.String()
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}
