package awsingress

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"github.com/mulgadc/spinifex/domains/apigateway/apigatewayapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
)

// NewSitePipeline returns a Pipeline for InvokeAPI and Forwarder in a process without a gateway. It calls the Invoker's
// operations, and opts needs only what InvokerOptions lack.
func (i *Invoker) NewSitePipeline(opts Options) (*Pipeline, error) {
	verifier, err := sigv4.New(sigv4.Options{Lookup: i.opts.Lookup, Region: i.opts.Region})
	if err != nil {
		return nil, err
	}
	opts.Verifier = verifier
	opts.Lookup = i.opts.Lookup
	opts.Compat = i.opts.Compat
	return i.newPipeline(opts)
}

// InvokeAPI implements apigatewayapi.Invoke. The Invoker establishes the identity of a signed request, and
// a failure to do so wraps aws.ErrNotDispatched.
func (p *Pipeline) InvokeAPI(
	ctx context.Context, identities *Invoker, request apigatewayapi.Request,
) (response *apigatewayapi.Response, err error) {
	site := p.opts.Sites.labelled(hosted.ExecuteAPILabel)
	target, err := url.ParseRequestURI(request.Path)
	if site == nil || err != nil || request.API == "" {
		return nil, aws.Errorf("InvalidRequest", "The API or the path is not valid.")
	}
	target.RawQuery = request.Query.Encode()
	from := &forwardedBy{as: request.As, who: sigv4.Identity{Account: request.As.Account}, toSite: true}
	if request.Signed {
		from.signer, err = identities.begin(ctx, request.As, &service{}, aws.Operation{DataEvent: true})
		if err != nil {
			return nil, notDispatched(err)
		}
	}
	ctx, cancel := senderContext(ctx, from)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, request.Method, "/", bytes.NewReader(request.Body))
	if err != nil {
		return nil, aws.Errorf("InvalidRequest", "The HTTP method is not valid.")
	}
	r.URL = target
	r.RequestURI = target.RequestURI()
	r.Host = request.API + "." + site.Label + "." + p.opts.Region + ".amazonaws.com"
	r.RemoteAddr = "0.0.0.0:0" // no list of trusted addresses has it
	r.TLS = &tls.ConnectionState{Version: tls.VersionTLS13}
	maps.Copy(r.Header, request.Header)
	if request.As.TraceHeader != "" {
		r.Header.Set("X-Amzn-Trace-Id", aws.CleanTraceHeader(request.As.TraceHeader))
	}
	if from.signer != nil {
		r.Header.Set("Authorization", placeholderSignature(from.signer, site.Service))
	}
	defer func() {
		if value := recover(); value != nil { // http.ErrAbortHandler, which a server would handle
			err = fmt.Errorf("ingress: the response of API %s was interrupted: %v", request.API, value)
		}
	}()
	w := &responseBuffer{Response: apigatewayapi.Response{Header: http.Header{}}, limit: request.MaxResponseBytes}
	p.serveSite(w, r, siteVisit{site: site, id: request.API})
	w.WriteHeader(http.StatusOK)
	return &w.Response, ctx.Err()
}

// placeholderSignature makes a site treat a request as signed. It proves nothing, so a backend cannot replay it.
func placeholderSignature(signer *exchange, service string) string {
	return fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s/%s/%s/aws4_request, SignedHeaders=host, Signature=%064d",
		signer.scope.AccessKeyID, signer.received.UTC().Format("20060102"), signer.call.Region, service, 0)
}

// signedBySender is Signed for a request of InvokeAPI.
func (g siteGate) signedBySender(signer *exchange) (*aws.Call, error) {
	g.x.scope = signer.scope
	g.x.session = signer.session
	g.x.call = signer.call
	g.x.call.RequestID = g.x.id
	return g.x.call, g.Hold(g.x.call.Account)
}

// responseBuffer keeps a response, with up to limit bytes of its body.
type responseBuffer struct {
	Response apigatewayapi.Response
	limit    int
}

// Header implements http.ResponseWriter.
func (b *responseBuffer) Header() http.Header { return b.Response.Header }

// WriteHeader implements http.ResponseWriter.
func (b *responseBuffer) WriteHeader(status int) {
	if b.Response.Status < http.StatusOK {
		b.Response.Status = status
	}
}

// Write implements http.ResponseWriter.
func (b *responseBuffer) Write(data []byte) (int, error) {
	b.WriteHeader(http.StatusOK)
	room := b.limit - len(b.Response.Body)
	b.Response.Body = append(b.Response.Body, data[:min(len(data), room)]...)
	return len(data), nil
}

// Flush implements http.Flusher.
func (b *responseBuffer) Flush() {}
