package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

const callTimeout = 15 * time.Second

// Dialer is the part of machinesapi.Streams that a Client needs.
type Dialer interface {
	Dial(ctx context.Context, account, name, network, address string) (net.Conn, error)
}

// Client talks to the supervisor in a machine. It keeps no connection.
type Client struct {
	Streams          Dialer
	Account, Machine string
}

// Sync gives the node its Config if it has another, and an Identity from issue if it needs one. It does not wait for
// the programs to start. Call it once the machine runs, and at least every hour.
func (c Client) Sync(ctx context.Context, config Config, issue func(context.Context) (Identity, error)) (Status, error) {
	status, err := c.send(ctx, Update{})
	if err != nil || status.Config == config.Digest() && !status.NeedsIdentity {
		return status, err
	}
	update := Update{Config: &config}
	if status.NeedsIdentity {
		identity, err := issue(ctx)
		if err != nil {
			return status, fmt.Errorf("issue credentials for node %s: %w", c.Machine, err)
		}
		update.Identity = &identity
	}
	return c.send(ctx, update)
}

// Status returns the supervisor's status and changes nothing.
func (c Client) Status(ctx context.Context) (Status, error) { return c.send(ctx, Update{}) }

func (c Client) send(ctx context.Context, update Update) (status Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, err := json.Marshal(update)
	if err != nil {
		return status, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/", bytes.NewReader(body))
	if err != nil {
		return status, err
	}
	transport := &http.Transport{
		DisableKeepAlives: true, MaxResponseHeaderBytes: MaxMessage,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return c.Streams.Dial(ctx, c.Account, c.Machine, "unix", Socket)
		},
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return status, fmt.Errorf("connect to node %s: %w", c.Machine, err)
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(response.Body, MaxMessage)); err != nil {
		return status, fmt.Errorf("read the status of node %s: %w", c.Machine, err)
	}
	if response.StatusCode != http.StatusOK {
		return status, fmt.Errorf("node %s: %.500s", c.Machine, bytes.TrimSpace(body))
	}
	err = json.Unmarshal(body, &status)
	status.Fault = fmt.Sprintf("%.500s", status.Fault) // a privileged pod can answer in the supervisor's place
	return status, err
}
