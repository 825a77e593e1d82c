package awsingress

import (
	"crypto/tls"
	"strings"
)

// secureTransport is the value of aws:SecureTransport. Besides TLS, traffic that never leaves the host is secure: that
// of loopback and of a machine's relay.
func (x *exchange) secureTransport() bool {
	switch {
	case x.r.TLS != nil:
		return true
	case x.from != nil:
		// A VPC endpoint's traffic may have crossed hosts, and its source address is the guest's choice.
		return x.from.Machine != ""
	}
	// A reverse proxy on this host can report that its own client did not use TLS.
	forwardedPlain := strings.EqualFold(x.r.Header.Get("X-Forwarded-Proto"), "http")
	return x.source.IsLoopback() && !forwardedPlain
}

// addTLSVersion sets s3:TlsVersion. A request that is secure without TLS gets the version of the gateway's HTTPS.
func (x *exchange) addTLSVersion(keys map[string][]string) {
	if !x.secureTransport() {
		return
	}
	version := uint16(tls.VersionTLS13)
	if x.r.TLS != nil {
		version = x.r.TLS.Version
	}
	keys["s3:TlsVersion"] = []string{strings.TrimPrefix(tls.VersionName(version), "TLS ")}
}
