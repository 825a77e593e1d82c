package awsingress

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
)

func TestForwardedPlain_StandardHeader(t *testing.T) {
	assert.True(t, forwardedPlain(http.Header{"Forwarded": {`for=192.0.2.1;proto="http"`}}))
	assert.False(t, forwardedPlain(http.Header{"Forwarded": {"for=192.0.2.1;proto=https"}}))
}

func TestConditions_SecureTransport(t *testing.T) {
	tls12 := &tls.ConnectionState{Version: tls.VersionTLS12}
	endpoint := &Origin{Endpoint: "vpce-1"}
	for name, c := range map[string]struct {
		peer, forwarded string
		tls             *tls.ConnectionState
		from            *Origin
		// version is s3:TlsVersion, "" for an insecure request.
		version string
	}{
		"loopback":                        {peer: "127.0.0.1:1", version: "1.3"},
		"IPv6 loopback":                   {peer: "[::1]:1", version: "1.3"},
		"TLS":                             {peer: "192.0.2.1:1", tls: tls12, version: "1.2"},
		"machine's relay":                 {peer: "169.254.170.1:0", from: &Origin{Machine: "i-1"}, version: "1.3"},
		"VPC endpoint with TLS":           {peer: "10.0.0.4:1", from: endpoint, tls: tls12, version: "1.2"},
		"local proxy with TLS":            {peer: "127.0.0.1:1", forwarded: "https", version: "1.3"},
		"local proxy without TLS":         {peer: "127.0.0.1:1", forwarded: "http"},
		"two proxies, one without TLS":    {peer: "127.0.0.1:1", forwarded: "HTTP, https"},
		"remote":                          {peer: "192.0.2.1:1"},
		"remote that claims TLS":          {peer: "192.0.2.1:1", forwarded: "https"},
		"VPC endpoint":                    {peer: "10.0.0.4:1", from: endpoint},
		"VPC endpoint from a loopback IP": {peer: "127.0.0.1:1", from: endpoint},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := Through(t.Context(), func() *Origin { return c.from })
			r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
			r.RemoteAddr = c.peer
			r.TLS = c.tls
			r.Header.Set("X-Forwarded-Proto", c.forwarded)
			x := newExchange(httptest.NewRecorder(), r, time.Now())
			x.call = &aws.Call{}

			keys := x.conditions()
			x.addTLSVersion(keys)

			if c.version == "" {
				assert.Equal(t, []string{"false"}, keys["aws:SecureTransport"])
				assert.NotContains(t, keys, "s3:TlsVersion")
				return
			}
			assert.Equal(t, []string{"true"}, keys["aws:SecureTransport"])
			assert.Equal(t, []string{c.version}, keys["s3:TlsVersion"])
		})
	}
}
