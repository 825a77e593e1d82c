package onenode

import (
	"bufio"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
)

// memory returns the most memory that the node's process has ever had, in bytes.
func memory(t *testing.T, node *cloud.Node) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.Process().PID()))
	require.NoError(t, err)
	for line := range strings.Lines(string(status)) {
		if text, ok := strings.CutPrefix(line, "VmHWM:"); ok {
			kilobytes, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), "kB")), 10, 64)
			require.NoError(t, err)
			return kilobytes << 10
		}
	}
	t.Fatal("no VmHWM")
	return 0
}

// rawAnswer is what came back; closed says that the connection ends with it.
type rawAnswer struct {
	status     int
	code, body string
	closed     bool
}

// raw sends bytes as they are and returns the answer; one that the connection's end cuts off is
// whatever came before.
func raw(t *testing.T, node *cloud.Node, parts ...io.Reader) rawAnswer {
	t.Helper()
	conn, err := net.Dial("tcp", node.Gateway)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		_, _ = io.Copy(conn, io.MultiReader(parts...)) // the gateway may end the connection
	}()
	answer := bufio.NewReader(conn)
	resp, err := http.ReadResponse(answer, nil)
	require.NoError(t, err)
	text, _ := io.ReadAll(resp.Body)
	if resp.Close {
		more, _ := io.ReadAll(answer) // the connection may be reset
		text = append(text, more...)
	}
	require.NoError(t, resp.Body.Close())
	_ = conn.Close()
	<-sent
	_, after, _ := strings.Cut(string(text), "<Code>")
	code, _, _ := strings.Cut(after, "</Code>")
	return rawAnswer{resp.StatusCode, code, html.UnescapeString(string(text)), resp.Close}
}

// signedHead is the head of a request as the administrator signs it, without the empty line at its end.
func signedHead(t *testing.T, node *cloud.Node, at time.Time, service, method, path, contentType, body string) string {
	t.Helper()
	reader := strings.NewReader(body)
	r, err := http.NewRequestWithContext(t.Context(), method, node.Endpoint()+path, reader)
	require.NoError(t, err)
	r.Header.Set("Content-Type", contentType)
	_, err = v4.NewSigner(node.Session().Config.Credentials).Sign(r, reader, service, "us-east-1", at)
	require.NoError(t, err)
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", method, path, r.Host, len(body))
	for name, values := range r.Header {
		fmt.Fprintf(&b, "%s: %s\r\n", name, values[0])
	}
	return b.String()
}

const identityBody = "Action=GetCallerIdentity&Version=2011-06-15"

// zeros is an endless body.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }

// Where a request's end could be read in two ways, what follows it is not taken for a request.
func TestAmbiguousRequests(t *testing.T) {
	t.Parallel()
	node := start(t)
	const smuggled = "GET /health HTTP/1.1\r\nHost: x\r\n\r\n"
	for _, c := range []struct {
		name, head string
		status     int
	}{
		{"a length and an encoding", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 403},
		{"an encoding and a length", "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nContent-Length: 4\r\n\r\n0\r\n\r\n", 403},
		{"chunks", "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 403},
		{"another encoding", "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: xchunked\r\n\r\n0\r\n\r\n", 501},
		{"two encodings", "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n0\r\n\r\n", 501},
		{"two lengths", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nContent-Length: 34\r\n\r\n", 400},
		{"a list of lengths", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 0, 34\r\n\r\n", 400},
		{"a negative length", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n", 400},
		{"a signed length", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: +0\r\n\r\n", 400},
		{"a space before the colon", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length : 0\r\n\r\n", 400},
		{"a folded first line", "POST / HTTP/1.1\r\n Host: x\r\n\r\n", 400},
		{"NUL in a value", "GET /health HTTP/1.1\r\nHost: x\r\nX-A: a\x00b\r\n\r\n", 400},
		{"NUL in a name", "GET /health HTTP/1.1\r\nHost: x\r\nX\x00A: b\r\n\r\n", 400},
		{"CR in a value", "GET /health HTTP/1.1\r\nHost: x\r\nX-A: a\rb\r\n\r\n", 400},
		{"no host", "GET /health HTTP/1.1\r\n\r\n", 400},
		{"two hosts", "GET /health HTTP/1.1\r\nHost: x\r\nHost: y\r\n\r\n", 400},
		{"a host that is none", "GET /health HTTP/1.1\r\nHost: x y\r\n\r\n", 400},
		{"another protocol", "GET /health HTTP/3.7\r\nHost: x\r\n\r\n", 505},
		{"no protocol", "GET /health\r\nHost: x\r\n\r\n", 400},
		{"a header without end", "GET /health HTTP/1.1\r\nHost: x\r\nX-A: " + strings.Repeat("a", 1<<20), 431},
		{"too many headers", "GET /health HTTP/1.1\r\nHost: x\r\n" + strings.Repeat("X-A: a\r\n", 100_000) + "\r\n", 431},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := raw(t, node, strings.NewReader(c.head+smuggled))
			assert.Equal(t, c.status, got.status, got.body)
			assert.True(t, got.closed)
			assert.NotContains(t, got.body, `"status":"ok"`, "what follows is no request")
		})
	}
}

// A signature holds for one request, in its time.
func TestWrongSignatures(t *testing.T) {
	t.Parallel()
	node := start(t)
	now := time.Now()
	good := signedHead(t, node, now, "sts", "POST", "/", form, identityBody)
	send := func(head string) rawAnswer {
		return raw(t, node, strings.NewReader(head+"\r\n"+identityBody))
	}

	got := send(good + "Connection: close\r\n")
	require.Equal(t, 200, got.status, got.body)
	for _, c := range []struct{ name, head, code, says string }{
		{"another host", strings.Replace(good, "Host: ", "Host: evil.", 1), "SignatureDoesNotMatch", "does not match"},
		{"another host in the target", strings.Replace(good, "POST / ", "POST http://evil.test/ ", 1), "SignatureDoesNotMatch", "does not match"},
		{"an X-Amz header more", good + "X-Amz-Target: a\r\n", "SignatureDoesNotMatch", "must be a 'SignedHeader'"},
		{"expired", signedHead(t, node, now.Add(-6*time.Minute), "sts", "POST", "/", form, identityBody), "SignatureDoesNotMatch", "Signature expired"},
		{"of the future", signedHead(t, node, now.Add(6*time.Minute), "sts", "POST", "/", form, identityBody), "SignatureDoesNotMatch", "Signature not yet current"},
		{"for another region", strings.Replace(good, "/us-east-1/", "/eu-west-9/", 1), "SignatureDoesNotMatch", "does not match"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := send(c.head + "Connection: close\r\n")
			assert.Equal(t, 403, got.status)
			assert.Equal(t, c.code, got.code)
			assert.Contains(t, got.body, c.says)
		})
	}
}

// What is too large is refused at its limit: the memory of the node does not follow the request's size.
func TestHugeRequests(t *testing.T) {
	t.Parallel()
	node := start(t)
	node.Decode(nil, "sts", "get-caller-identity")
	before := memory(t, node)

	t.Run("bodies of 1 GB", func(t *testing.T) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				head := "POST / HTTP/1.1\r\nHost: x\r\nContent-Type: " + form + "\r\nContent-Length: 1000000000\r\n\r\n"
				got := raw(t, node, strings.NewReader(head), io.LimitReader(zeros{}, 1_000_000_000))
				assert.Equal(t, 413, got.status)
				assert.Equal(t, "RequestEntityTooLarge", got.code)
			})
		}
		all.Wait()
	})
	list := func(n int) string {
		var b strings.Builder
		b.WriteString(identityBody)
		for i := range n {
			b.WriteString("&a." + strconv.Itoa(i) + "=")
		}
		return b.String()
	}
	deep := "<CreateHostedZoneRequest>" + strings.Repeat("<a>", 300_000) // refused at the first
	for _, c := range []struct {
		name, service, path, contentType, body string
		status                                 int
		code                                   string
	}{
		{"a million members", "sts", "/", form, list(1_000_000), 413, "RequestEntityTooLarge"},
		{"as many members as a body has", "sts", "/", form, list(90_000), 404, "MalformedQueryString"},
		{"a name of many parts", "sts", "/", form, identityBody + "&" + strings.Repeat("a.", 400_000) + "=", 404, "MalformedQueryString"},
		{"a deep body", "route53", "/2013-04-01/hostedzone", "text/xml", deep, 400, "InvalidInput"},
		{"many attributes", "route53", "/2013-04-01/hostedzone", "text/xml", "<CreateHostedZoneRequest " + strings.Repeat(`a="" `, 150_000) + "/>", 400, "MalformedInput"},
		{"an entity that grows", "route53", "/2013-04-01/hostedzone", "text/xml", `<!DOCTYPE x [<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;">]><CreateHostedZoneRequest>&b;</CreateHostedZoneRequest>`, 400, "MalformedInput"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := node.Send(c.service, "POST", c.path, c.contentType, c.body)
			assert.Equal(t, c.status, got.Status, got.Body)
			assert.Contains(t, got.Body, "<Code>"+c.code+"</Code>")
			assert.Less(t, len(got.Body), 4096)
		})
	}
	const most = 256 << 20 // 97 to 146 MiB were measured, and garbage that is not collected yet may come on top
	assert.Less(t, memory(t, node)-before, int64(most), "of eight bodies of 1 GB and more")
	node.Decode(nil, "sts", "get-caller-identity")
}

// Three thousand clients that never end what they began keep nobody out, and cost little.
func TestThreeThousandSlowClients(t *testing.T) {
	t.Parallel()
	node := start(t)
	node.Decode(nil, "sts", "get-caller-identity") // what the first call loads is not the clients'
	before := memory(t, node)
	for i := range 3000 {
		conn, err := net.Dial("tcp", node.Gateway)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = io.WriteString(conn, []string{
			"POST / HTTP/1.1\r\nHost: x\r\nX-Slow: ", "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\nA", "",
		}[i%3])
		require.NoError(t, err)
		if i%500 == 499 {
			node.Decode(nil, "sts", "get-caller-identity")
		}
	}
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", node.Process().PID()))
	require.NoError(t, err)
	assert.Less(t, len(open), 2048+200)
	// A connection takes 15 KiB: two buffers of net/http, two goroutines with their stacks, and as much garbage. That
	// is 31 MiB for the 2048 that stay. The race detector keeps four to six times as much again about all that.
	bound := int64(64 << 20)
	if process.RaceEnabled {
		bound *= 4
	}
	assert.Less(t, memory(t, node)-before, bound)
}
