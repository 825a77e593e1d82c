package messaging

import (
	"fmt"
	"net"
	"time"
)

const (
	// writeStall is how long a server may accept no data. Pings tolerate the same silence.
	writeStall = maxSilence
	// writeChunk is the progress that a write must make within writeStall.
	writeChunk = 32 << 10
)

// stallDialer opens connections that close when a write stalls. The NATS client holds its lock during a write, so once
// the socket's buffer is full, it sends no pings and blocks every call: a lost server would go unnoticed for minutes.
// The client's own FlusherTimeout limits a whole write, and would end large ones on slow links.
type stallDialer struct{}

// Dial implements nats.CustomDialer.
func (stallDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, dialTimeout)
	if err != nil {
		return nil, err
	}
	return stallConn{conn}, nil
}

type stallConn struct{ net.Conn }

func (c stallConn) Write(data []byte) (written int, err error) {
	for written < len(data) && err == nil {
		watchdog := time.AfterFunc(writeStall, func() { _ = c.Close() })
		var n int
		n, err = c.Conn.Write(data[written:min(written+writeChunk, len(data))])
		written += n
		if fired := !watchdog.Stop(); fired && err != nil {
			err = fmt.Errorf("the server has accepted no data for %v: %w", writeStall, err)
		}
	}
	return written, err
}
