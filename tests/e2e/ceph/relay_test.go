package ceph

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// unresponsiveCeph replaces the module rados with one whose commands never return.
const unresponsiveCeph = `
import sys, threading, unittest.mock
def wait(*args, **options):
    print("waiting", flush=True)
    threading.Event().wait()
sys.modules["rados"] = unittest.mock.MagicMock(**{"Rados.return_value.mon_command": wait})
`

func TestRelay_ExitsWithItsDaemon(t *testing.T) {
	script, err := os.ReadFile("../../../domains/ceph/client.py")
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	relay := exec.CommandContext(ctx, "/usr/bin/python3", "-I", "-c", unresponsiveCeph+string(script))
	requests, err := relay.StdinPipe()
	require.NoError(t, err)
	output, err := relay.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, relay.Start())

	_, err = fmt.Fprintln(requests, `{"user": "u", "settings": {}}`+"\n"+`{"command": {"prefix": "status"}}`)
	require.NoError(t, err)
	line, err := bufio.NewReader(output).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "waiting\n", line)

	require.NoError(t, requests.Close())
	require.NoError(t, relay.Wait())
}
