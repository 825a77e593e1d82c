package dnsserver

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestListen_WhileProgramsStart(t *testing.T) {
	port := testkit.FreePorts(t, 1)[0]
	testkit.KeepForking(t)
	for i := range 2000 {
		// A child may still have the previous sockets, so each round has an address of its own.
		s, err := listen(t.Context(), fmt.Sprintf("127.1.%d.%d:%d", i/250, i%250+1, port), 2)
		require.NoError(t, err)
		require.NoError(t, s.close())
	}
}

func TestListen_EverySocketGetsQueries(t *testing.T) {
	s := testkit.Must(listen(t.Context(), "127.0.0.1:0", 3))(t)
	defer s.close()
	require.Len(t, s.udp, 3)
	for range 100 {
		client := testkit.Must(net.Dial("udp", s.addr.String()))(t)
		testkit.Must(client.Write([]byte{0}))(t)
		require.NoError(t, client.Close())
	}
	for _, conn := range s.udp {
		require.NoError(t, conn.SetReadDeadline(time.Now().Add(time.Minute)))
		testkit.Must(conn.Read(make([]byte, 1)))(t)
	}
}

// Two servers that shared a port would each get half of the queries, without an error.
func TestListen_RejectsSharedPortOfAnotherProgram(t *testing.T) {
	addr := fmt.Sprint("127.0.0.1:", testkit.FreePorts(t, 1)[0])
	other := testkit.Must((&net.ListenConfig{Control: sharePort}).ListenPacket(t.Context(), "udp", addr))(t)
	defer other.Close()
	_, err := listen(t.Context(), addr, 2)
	require.ErrorContains(t, err, "the port is in use")
}
