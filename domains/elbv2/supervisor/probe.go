package supervisor

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
)

const (
	// proxyLocal is a header of the proxy protocol, version 2, for a connection that has no client.
	proxyLocal = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"
	// maxResponse bounds what is read of a target's headers, and of its body.
	maxResponse = 64 << 10
)

// probe is the health check of one target.
type probe struct {
	dataplane.Check
	target        netip.AddrPort
	group         string // its name
	version       string
	proxyProtocol bool
	// function is the ARN of a target that is reached through functionSocket, with the groupID.
	function, functionSocket, groupID string
}

// run checks once.
func (p probe) run(ctx context.Context) (elbv2api.Health, dataplane.HealthCheckResult) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(p.Timeout)*time.Second)
	defer cancel()
	result := dataplane.HealthCheckResult{
		Type: p.logType(), Began: time.Now(), Target: p.address(), Group: p.group, Code: "-",
	}
	code, err := p.ask(ctx)
	result.Took = time.Since(result.Began)
	if err == nil {
		result.Code = strconv.Itoa(code)
	}
	unhealthy := func(reason, description string) (elbv2api.Health, dataplane.HealthCheckResult) {
		result.Failure = p.logReason(code, err)
		return elbv2api.Health{State: elbv2api.Unhealthy, Reason: reason, Description: description}, result
	}
	switch {
	case timedOut(err):
		return unhealthy("Target.Timeout", "Request timed out")
	case err != nil:
		return unhealthy("Target.FailedHealthChecks", "Health checks failed")
	case p.Protocol != dataplane.TCP && !dataplane.ParseCodes(p.Codes).Has(code):
		return unhealthy("Target.ResponseCodeMismatch", fmt.Sprintf("Health checks failed with these codes: [%d]", code))
	}
	return elbv2api.Health{State: elbv2api.Healthy}, result
}

func timedOut(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

func (p probe) address() string {
	if p.function != "" {
		return p.function
	}
	return netip.AddrPortFrom(p.target.Addr(), cmp.Or(p.Port, p.target.Port())).String()
}

func (p probe) logType() string {
	switch p.version {
	case dataplane.GRPC:
		return "grpc"
	case dataplane.HTTP2:
		return "h2"
	}
	return strings.ToLower(p.Protocol)
}

// logReason returns the health check log's reason code for a failed check.
func (p probe) logReason(code int, err error) string {
	operation, isOperation := errors.AsType[*net.OpError](err)
	switch {
	case timedOut(err) && isOperation && operation.Op == "dial":
		return "ConnectionTimedOut"
	case timedOut(err):
		return "RequestTimedOut"
	case errors.Is(err, strconv.ErrSyntax):
		return "GRPCStatusHeaderEmpty"
	case err != nil:
		return "ConnectionReset"
	case p.version == dataplane.GRPC:
		return "GRPCUnexpectedStatus"
	case code >= http.StatusInternalServerError:
		return "TargetError"
	}
	return "ResponseCodeMismatch"
}

// ask returns the target's HTTP or gRPC status. It follows no redirect.
func (p probe) ask(ctx context.Context) (code int, err error) {
	address := p.address()
	network, dialed := "tcp", address
	if p.function != "" {
		address = "localhost"
		network, dialed = "unix", abstractAddress(p.functionSocket)
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, dialed)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if p.proxyProtocol {
		_, err = io.WriteString(conn, proxyLocal)
	}
	if err != nil || p.Protocol == dataplane.TCP {
		return 0, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.ToLower(p.Protocol)+"://"+address+p.Path, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("User-Agent", "ELB-HealthChecker/2.0")
	if p.function != "" {
		request.Header.Set(dataplane.GroupHeader, p.groupID)
	}
	if p.version == dataplane.GRPC {
		request.Method, request.Body = http.MethodPost, io.NopCloser(bytes.NewReader(make([]byte, 5))) // an empty message
		request.Header.Set("Content-Type", "application/grpc")
		request.Header.Set("Te", "trailers")
	}
	response, err := p.transport(conn).RoundTrip(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	// Hanging up on an unread body would fill the target's log with resets.
	_, _ = io.CopyN(io.Discard, response.Body, maxResponse)
	if p.version == dataplane.GRPC {
		return strconv.Atoi(cmp.Or(response.Trailer.Get("Grpc-Status"), response.Header.Get("Grpc-Status")))
	}
	return response.StatusCode, nil
}

func (p probe) transport(conn net.Conn) *http.Transport {
	h2 := p.version == dataplane.HTTP2 || p.version == dataplane.GRPC
	protocols := new(http.Protocols)
	protocols.SetHTTP1(!h2)
	protocols.SetHTTP2(h2)
	protocols.SetUnencryptedHTTP2(h2)
	return &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		Protocols:   protocols, DisableKeepAlives: true, MaxResponseHeaderBytes: maxResponse,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // AWS does not verify targets either
	}
}
