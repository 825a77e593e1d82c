package sigv4

import (
	"crypto/hmac"
	"net/http"
	"slices"
	"strings"
)

// Mismatch is the cause of a SignatureDoesNotMatch. A signature does not tell what it was made over;
// Difference finds out by signing what clients commonly sign instead.
type Mismatch struct {
	key, given []byte
	sig        *signature
	want       canonical
	r          *http.Request
}

// Error shows nothing of the request.
func (*Mismatch) Error() string { return "the calculated signature differs" }

// Difference is the part of the canonical request in which client and verifier differ.
type Difference struct {
	// Part is "method", "path", "query", "header host", "payload hash", or "unknown" where no
	// common mistake explains the signature: the secret is another one, or a part was changed on
	// its way here.
	Part string
	// Here is what the verifier signs, Signed what the client has signed; both "" for "unknown".
	Here, Signed string
}

// Difference returns the first difference. It is for debug logs: it costs some ten signatures, and
// shows one part of the request, never a session token.
func (m *Mismatch) Difference() Difference {
	if len(m.given) != 32 {
		return Difference{Part: "unknown"}
	}
	for _, try := range m.mistakes() {
		if hmac.Equal(m.given, hmacSHA256(m.key, stringToSign(m.sig, try.text.String()))) {
			return Difference{Part: try.part, Here: redact(try.here, m.sig.token), Signed: redact(try.signed, m.sig.token)}
		}
	}
	return Difference{Part: "unknown"}
}

type mistake struct {
	part, here, signed string
	text               canonical
}

// mistakes are canonical requests that differ from the right one in one part.
func (m *Mismatch) mistakes() []mistake {
	var out []mistake
	try := func(part, here string, set func(*canonical, string), values ...string) {
		for _, v := range values {
			if v == here {
				continue
			}
			c := m.want
			c.headers = slices.Clone(c.headers)
			set(&c, v)
			out = append(out, mistake{part, here, v, c})
		}
	}
	sent := m.r.URL.EscapedPath()
	try("method", m.want.method, func(c *canonical, v string) { c.method = v }, http.MethodGet, http.MethodPost, http.MethodPut)
	try("path", m.want.path, func(c *canonical, v string) { c.path = v }, sent, m.r.URL.Path, "/", sent+"/", strings.TrimSuffix(sent, "/"))
	try("query", m.want.query, func(c *canonical, v string) { c.query = v }, m.r.URL.RawQuery, "",
		strings.ReplaceAll(m.want.query, "%20", "+"), strings.ReplaceAll(m.want.query, "%20", "%2B"))
	if i := slices.IndexFunc(m.want.headers, func(p pair) bool { return p.key == "host" }); i >= 0 {
		host := m.want.headers[i].value
		bare, _, _ := strings.Cut(host, ":")
		try("header host", host, func(c *canonical, v string) { c.headers[i].value = v },
			bare, bare+":80", bare+":443", m.sig.scope.Service+".amazonaws.com", m.sig.scope.Service+"."+m.sig.scope.Region+".amazonaws.com")
	}
	try("payload hash", m.want.hash, func(c *canonical, v string) { c.hash = v }, hexSum(nil), unsignedPayload)
	return out
}

// redact takes a session token out of a text.
func redact(text, token string) string {
	if token == "" {
		return text
	}
	text = strings.ReplaceAll(text, token, "REDACTED")
	return strings.ReplaceAll(text, escape(token, false), "REDACTED")
}
