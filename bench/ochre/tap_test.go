package ochre

import (
	"bufio"
	"io"
	"net"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var openAIToken = regexp.MustCompile(`"content":"[^"]`)

// timing says when the tokens of one answer passed a point, counted from its request.
type timing struct {
	first, last time.Duration
	tokens      int
}

// timeTokens reads an answer to its end, and passes it on to w.
func timeTokens(w io.Writer, answer io.Reader, token *regexp.Regexp, began time.Time) (t timing) {
	var rest []byte
	for buffer := make([]byte, 4096); ; {
		n, err := answer.Read(buffer)
		now := time.Since(began)
		_, _ = w.Write(buffer[:n]) // the client counts its own tokens
		for rest = append(rest, buffer[:n]...); token.Match(rest); t.tokens++ {
			if t.last, rest = now, rest[token.FindIndex(rest)[1]:]; t.tokens == 0 {
				t.first = now
			}
		}
		if err != nil {
			return t
		}
	}
}

// tap takes the place of the engine's socket and reports the engine's own time for each generation. On a CPU that time
// varies by tens of milliseconds, which would hide what the gateway adds.
func tap(b *testing.B, socket string) <-chan timing {
	require.NoError(b, os.Rename(socket, socket+".tapped"))
	listener, err := net.Listen("unix", socket)
	require.NoError(b, err)
	b.Cleanup(func() { _ = listener.Close() })
	timings := make(chan timing, 1)
	relay := func(client net.Conn) {
		defer client.Close()
		request := bufio.NewReader(client)
		_, _ = request.Peek(1)
		began := time.Now()
		engine, err := net.Dial("unix", socket+".tapped")
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(engine, request)
			_ = engine.Close()
		}()
		if t := timeTokens(client, engine, openAIToken, began); t.tokens > 0 {
			timings <- t
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return timings
}
