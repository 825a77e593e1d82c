package node

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestProbeListen_FreesThePortWhileProgramsStart(t *testing.T) {
	port := testkit.FreePorts(t, 1)[0]
	testkit.KeepForking(t)
	for i := range 2000 {
		// A child may still have the previous listener, so each round has an address of its own.
		addr := fmt.Sprintf("127.1.%d.%d:%d", i/250, i%250+1, port)
		_, _, err := probeListen(t.Context(), addr)
		require.NoError(t, err)
		require.NoError(t, testkit.Must(net.Listen("tcp", addr))(t).Close())
	}
}

func TestAwaitRelease_WhileProgramsStart(t *testing.T) {
	addr := fmt.Sprint("127.0.0.1:", testkit.FreePorts(t, 1)[0])
	testkit.KeepForking(t)
	for range 500 {
		require.NoError(t, testkit.Must(net.Listen("tcp", addr))(t).Close())
		awaitRelease(t.Context(), addr)
	}
}
