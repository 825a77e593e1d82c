package controlplane

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	callTimeout = 15 * time.Second
	maxMessage  = 2 << 20
)

// Client talks to the control planes of an account, which it addresses by the names of their machines.
type Client struct {
	Streams machinesapi.Streams
	Account string
}

// Configure hands over a Config and does not wait for it to take effect. Repeating it changes nothing. The machine
// refuses a generation of the cluster's lease below one that it has seen.
func (c Client) Configure(ctx context.Context, machine string, generation uint64, config Config) (Status, error) {
	return c.ask(ctx, machine, "/config", order{generation, config})
}

// Status checks a control plane.
func (c Client) Status(ctx context.Context, machine string) (Status, error) {
	return c.ask(ctx, machine, "/status", nil)
}

// DialAPI connects to the API server, for TLS with pki.Keys.Admin.
func (c Client) DialAPI(ctx context.Context, machine string) (net.Conn, error) {
	return c.Streams.Dial(ctx, c.Account, machine, "tcp", fmt.Sprintf("127.0.0.1:%d", Port))
}

func (c Client) ask(ctx context.Context, machine, path string, in any) (status Status, err error) {
	err = post(ctx, &http.Transport{
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 8 << 10,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return c.Streams.Dial(ctx, c.Account, machine, "unix", controlSocket)
		},
	}, path, in, &status)
	status.Fault, status.Version = fmt.Sprintf("%.800s", status.Fault), fmt.Sprintf("%.80s", status.Version)
	return status, err
}

// post exchanges JSON with the only peer of a transport.
func post(ctx context.Context, transport http.RoundTripper, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://peer"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxMessage)); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %.500s", path, bytes.TrimSpace(body))
	}
	return json.Unmarshal(body, out)
}
