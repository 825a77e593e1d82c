package supervisor

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

func TestIdleTargetConnection_EndsWithFIN(t *testing.T) {
	t.Parallel()
	l := newRetryLab(t, dataplane.Group{}, 1)
	l.proxy.gentle = true
	l.register(nil)
	l.config.Groups[0].IdleTimeout = 1 // which takes a reload: a later worker must not reset either
	l.register(l.targets)
	listener, err := net.Listen("tcp", l.targets[0].Address.String())
	require.NoError(t, err)
	defer listener.Close()
	client, err := net.Dial("tcp", l.address())
	require.NoError(t, err)
	defer client.Close()
	fmt.Fprint(client, "GET / HTTP/1.1\r\nHost: test\r\n\r\n")

	target, err := listener.Accept()
	require.NoError(t, err)
	defer target.Close()
	require.NoError(t, target.SetDeadline(time.Now().Add(time.Minute)))
	requests := bufio.NewReader(target)
	_, err = http.ReadRequest(requests)
	require.NoError(t, err)
	responded := time.Now()
	fmt.Fprint(target, "HTTP/1.1 204 No Content\r\n\r\n")
	_, err = requests.ReadByte()
	assert.Equal(t, io.EOF, err)
	assert.Greater(t, time.Since(responded), 900*time.Millisecond, "a lower bound, which no load can break")
}
