package vpcd

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/seats"
)

func TestActivityReader_IdleConnectionIsEvictedFirst(t *testing.T) {
	room := seats.NewRoom(2)
	connect := func() *seats.Seat {
		conn, _ := net.Pipe()
		seat, ok := room.Take(conn)
		require.True(t, ok)
		return seat
	}
	oldest := connect()
	idle := connect()
	_, err := io.ReadAll(activityReader{strings.NewReader("data"), oldest})
	require.NoError(t, err)
	connect()
	assert.NoError(t, oldest.SetDeadline(time.Time{}))
	assert.ErrorIs(t, idle.SetDeadline(time.Time{}), io.ErrClosedPipe)
}

func TestNameDetector(t *testing.T) {
	for sent, want := range map[string]bool{
		"":                                       true,
		"GET / HTTP/1.1\r\nHost: b.API.test\r\n": true,
		"GET / HTTP/1.1\r\nHost: s3.test\r\n":    false,
	} {
		detector := &nameDetector{Reader: iotest.OneByteReader(strings.NewReader(sent)), name: "api.test"}
		relayed, err := io.ReadAll(detector)
		require.NoError(t, err)
		assert.Equal(t, sent, string(relayed))
		assert.Equal(t, want, detector.mayUseName(), sent)
	}
}
