package s3

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/credentials"
	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var out = flag.String("out", "", "directory to keep the result in; empty keeps nothing")

func build(b *testing.B) string {
	binary, err := process.BuildSpinifex(b.Context(), b.TempDir(), false, nil)
	require.NoError(b, err)
	return binary
}

// client talks to one bucket. It signs no bodies and parses no answers, because it shares the machine with the server.
type client struct {
	url    string
	signer *v4.Signer
	http   *http.Client
}

// newClient makes the bucket, as soon as the server is up.
func newClient(b *testing.B, endpoint string, keys *credentials.Credentials) *client {
	c := &client{url: endpoint + "/bench", signer: v4.NewSigner(keys, v4.WithUnsignedPayload),
		http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}}
	c.signer.DisableRequestBodyOverwrite = true
	b.Cleanup(c.http.CloseIdleConnections)
	c.await(b, http.MethodPut, "", nil)
	return c
}

func nodeClient(b *testing.B, n *cloud.Node) *client {
	return newClient(b, n.Endpoint(), n.Session().Config.Credentials)
}

// await repeats a request until it succeeds.
func (c *client) await(b *testing.B, method, path string, body []byte) {
	testkit.Eventually(b, 2*time.Minute, func() (bool, string) {
		_, err := c.do(b.Context(), method, path, body)
		return err == nil, fmt.Sprint(err)
	})
}

// do returns the length of the answer.
func (c *client) do(ctx context.Context, method, path string, body []byte) (int64, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	if _, err := c.signer.Sign(req, nil, "s3", "us-east-1", time.Now()); err != nil {
		return 0, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent {
		text, _ := io.ReadAll(resp.Body)
		return 0, fmt.Errorf("%s %s: %s %s", method, req.URL, resp.Status, text)
	}
	if resp.ContentLength < 1<<20 {
		return io.Copy(io.Discard, resp.Body)
	}
	// io.Discard by itself reads 8 KiB at a time, which would be the bottleneck.
	return io.CopyBuffer(struct{ io.Writer }{io.Discard}, resp.Body, make([]byte, 256<<10))
}
