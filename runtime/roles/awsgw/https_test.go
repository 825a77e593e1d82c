package awsgw

import (
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func healthStatus(t *testing.T, c *cloud, endpoint string) int {
	t.Helper()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: c.opts.CA.Client(), DisableKeepAlives: true}}
	response, err := client.Get(endpoint + "/health")
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	return response.StatusCode
}

func TestHTTPS_TLSOnLoopback(t *testing.T) {
	c := prepare(t)
	c.opts.HTTPS = "127.0.0.1:0"
	c.start(t)
	addr, err := c.gateway.HTTPS()
	require.NoError(t, err)
	assert.Equal(t, http.StatusOK, healthStatus(t, c, "https://"+addr.String()))
	assert.Equal(t, http.StatusOK, healthStatus(t, c, c.gateway.Endpoint()))

	require.NoError(t, c.stop())
	free, err := net.Listen("tcp", addr.String())
	require.NoError(t, err, "the gateway releases the port")
	require.NoError(t, free.Close())
}

func TestHTTPS_PortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	c := prepare(t)
	c.opts.HTTPS = taken.Addr().String()
	c.start(t)
	addr, err := c.gateway.HTTPS()
	assert.ErrorContains(t, err, "set awsgw.https_address")
	assert.False(t, addr.IsValid())
	assert.Equal(t, http.StatusOK, healthStatus(t, c, c.gateway.Endpoint()))
}
