// Package awsgw is the gateway role: an HTTP server with the pipeline of ingress/aws in it, and the
// node's identity as a gateway.
//
// # Life
//
// New checks the options and reads or makes the gateway's private key, <data>/keys/gateway.ed25519.
// Listen opens the port, so that one in use is an error at start and not of a loop. Run publishes
// the public key in the bucket spinifex-nodes, where daemons look it up, and serves. A store that is
// away does not keep Run from serving: calls are answered ServiceUnavailable, GET /health says so,
// and the key is published once the store is back; it is looked after every minute from then on.
//
// When the context of Run ends, no further connections are taken, the requests under way are
// finished within DrainTimeout, and the rest is cut off. Run may be called again.
//
// # HTTPS
//
// On every address but loopback the gateway speaks TLS 1.2 and 1.3, with certificates that it issues in memory from
// Options.CA: one for each address that clients connect to, renewed a month before it expires. Plain HTTP gets a 400.
//
// Options.HTTPS adds port 443, for the cloud's names, with TLS on loopback too (https.go).
//
// An Expect header other than 100-continue is ignored, as S3 does (expect.go). After a chunked request, such a header
// on the same connection still gets net/http's 417.
//
// # VPC endpoints
//
// The networks of the node bring what guests send to VPC endpoints to the sockets keys/endpoints.sock and, for HTTPS,
// keys/endpoints-tls.sock (DialEndpoint), with a line
// before it that says where it comes from.
//
// # Bounds
//
// Connections, header bytes, and the times of reading a header, a request and writing an answer are
// bounded, the TLS handshake as a header is, so that a client that sends a byte a minute holds one connection for seconds. When there are
// as many connections as may be, a new one takes the place of the quietest, but of none whose call is
// being carried out (foundation/seats). Requests
// at once, body bytes and failures to authenticate are bounded by the pipeline.
//
// # Client configuration
//
// WriteClientConfig writes the files that AWS clients read, private to their owner, below the data
// directory and never in ~/.aws; ClientConfig.Exports is what a person pastes to use them.
package awsgw
