package kube

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// Manager owns the fields that Apply sets.
	Manager = "eks"

	callTimeout = 30 * time.Second
	maxResponse = 16 << 20
)

// ErrTooLarge is a response or a collection beyond the client's bounds.
var ErrTooLarge = errors.New("kubernetes: the cluster's response exceeds the size limit")

// Config says where an API server is and who calls it.
type Config struct {
	// Server is a URL such as "https://127.0.0.1:6443".
	Server string
	// TLS has the cluster's CA and perhaps a client certificate.
	TLS *tls.Config
	// Dial replaces TCP if it is set.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Token returns the bearer token of a request if it is set.
	Token func(ctx context.Context) (string, error)
}

// Client is safe for concurrent use. Its calls share one HTTP/2 connection. It follows no redirect and uses no proxy.
type Client struct {
	config    Config
	transport *http.Transport
}

// New makes a Client.
func New(config Config) *Client {
	return &Client{config: config, transport: &http.Transport{
		TLSClientConfig: config.TLS.Clone(), DialContext: config.Dial, ForceAttemptHTTP2: true, DisableCompression: true,
		TLSHandshakeTimeout: 15 * time.Second, IdleConnTimeout: 90 * time.Second, MaxResponseHeaderBytes: 1 << 20,
		// Without pings a watch would wait for ever on a server that has vanished.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 15 * time.Second},
	}}
}

// Close closes the connections that no call uses.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Status is an API server's refusal.
type Status struct {
	Code    int    `json:"code"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (s *Status) Error() string {
	return fmt.Sprintf("%.1000s (%d)", cmp.Or(s.Message, http.StatusText(s.Code)), s.Code)
}

// Code returns the HTTP status of a refusal, 0 for nil and for any other error.
func Code(err error) int {
	if s, ok := errors.AsType[*Status](err); ok {
		return s.Code
	}
	return 0
}

// IgnoreNotFound turns a 404 into nil.
func IgnoreNotFound(err error) error {
	if Code(err) == http.StatusNotFound {
		return nil
	}
	return err
}

// Path returns that of a collection, or with names that of an object and its subresource. apiVersion is "v1" or such
// as "apps/v1". The namespace is "" for all of them and for cluster-scoped resources.
func Path(apiVersion, namespace, resource string, names ...string) string {
	parts := []string{"/apis", apiVersion}
	if !strings.Contains(apiVersion, "/") {
		parts[0] = "/api"
	}
	if namespace != "" {
		parts = append(parts, "namespaces", url.PathEscape(namespace))
	}
	parts = append(parts, resource)
	for _, name := range names {
		parts = append(parts, url.PathEscape(name))
	}
	return strings.Join(parts, "/")
}

// Query adds a parameter to a path.
func Query(path, key, value string) string {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	return path + separator + key + "=" + url.QueryEscape(value)
}

// Get reads an object.
func (c *Client) Get(ctx context.Context, path string, out any) error {
	return c.Do(ctx, http.MethodGet, path, "", nil, out)
}

// Create posts an object to a collection or a subresource.
func (c *Client) Create(ctx context.Context, path string, in, out any) error {
	return c.Do(ctx, http.MethodPost, path, "application/json", in, out)
}

// Replace puts a whole object.
func (c *Client) Replace(ctx context.Context, path string, in, out any) error {
	return c.Do(ctx, http.MethodPut, path, "application/json", in, out)
}

// Patch sends a JSON merge patch: null removes a key, and lists are replaced whole.
func (c *Client) Patch(ctx context.Context, path string, patch, out any) error {
	return c.Do(ctx, http.MethodPatch, path, "application/merge-patch+json", patch, out)
}

// Apply creates or updates an object by a forced server-side apply. A []byte may be YAML.
func (c *Client) Apply(ctx context.Context, path string, object, out any) error {
	path = Query(Query(path, "fieldManager", Manager), "force", "true")
	return c.Do(ctx, http.MethodPatch, path, "application/apply-patch+yaml", object, out)
}

// Delete deletes an object or a collection. One that is gone is no error.
func (c *Client) Delete(ctx context.Context, path string) error {
	return IgnoreNotFound(c.Do(ctx, http.MethodDelete, path, "", nil, nil))
}

// Evict asks for a pod's deletion. The Code of the error is 429 while a disruption budget forbids it.
func (c *Client) Evict(ctx context.Context, pod Meta) error {
	return IgnoreNotFound(c.Create(ctx, Path("v1", pod.Namespace, "pods", pod.Name, "eviction"),
		Map{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": Meta{Namespace: pod.Namespace, Name: pod.Name}}, nil))
}

// Do makes one call. in is nil, a []byte to send as it is, or a value to encode. out is nil, a *[]byte, or a pointer to
// decode into. A refusal is a *Status.
func (c *Client) Do(ctx context.Context, method, path, contentType string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, err := c.open(ctx, method, path, contentType, in)
	if err == nil {
		defer body.Close()
		err = decode(body, out)
	}
	if err != nil {
		resource, _, _ := strings.Cut(path, "?")
		return fmt.Errorf("%s %s: %w", method, resource, err)
	}
	return nil
}

func decode(body io.Reader, out any) error {
	data, err := io.ReadAll(io.LimitReader(body, maxResponse+1))
	switch raw, isRaw := out.(*[]byte); {
	case err != nil, out == nil:
		return err
	case len(data) > maxResponse:
		return ErrTooLarge
	case isRaw:
		*raw = data
		return nil
	}
	return json.Unmarshal(data, out)
}

func (c *Client) open(ctx context.Context, method, path, contentType string, in any) (_ io.ReadCloser, err error) {
	data, isRaw := in.([]byte)
	if !isRaw && in != nil {
		if data, err = json.Marshal(in); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, c.config.Server+path, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Accept": {"application/json, */*"}, "User-Agent": {Manager}}
	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	if c.config.Token != nil {
		token, err := c.config.Token(ctx)
		if err != nil {
			return nil, err
		}
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 == 2 {
		return response.Body, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10)) // the code says enough without it
	status := &Status{}
	if json.Unmarshal(text, status) != nil {
		status.Message = strings.TrimSpace(string(text))
	}
	status.Code = response.StatusCode
	return nil, status
}
