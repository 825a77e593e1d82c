package supervisor

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

// The kernel's states of TCP sockets.
const (
	tcpEstablished = 1
	tcpSynSent     = 2
	tcpFinWait2    = 5
	tcpTimeWait    = 6
	tcpClose       = 7
	tcpListen      = 10
)

// socket is a TCP socket of the appliance, whichever HAProxy worker has it.
type socket struct {
	local, remote netip.AddrPort
	state         uint64
	// retransmits counts the timeouts since the peer last acknowledged anything.
	retransmits uint64
	// probes counts the keepalive and window probes that the peer has not answered.
	probes uint64
}

func readSockets() ([]socket, error) {
	var sockets []socket
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the kernel may have no IPv6
			return nil, err
		}
		sockets = append(sockets, parseSockets(string(text))...)
	}
	return sockets, nil
}

func parseSockets(text string) []socket {
	var sockets []socket
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 9 {
			continue
		}
		state, stateErr := strconv.ParseUint(fields[3], 16, 8)
		retransmits, countErr := strconv.ParseUint(fields[6], 16, 32)
		probes, probesErr := strconv.ParseUint(fields[8], 10, 32)
		if stateErr != nil || countErr != nil || probesErr != nil { // the heading
			continue
		}
		sockets = append(sockets, socket{
			local: parseEndpoint(fields[1]), remote: parseEndpoint(fields[2]),
			state: state, retransmits: retransmits, probes: probes,
		})
	}
	return sockets
}

// parseEndpoint reads a hexadecimal address and port. The kernel prints the address as words in its own byte order.
func parseEndpoint(text string) netip.AddrPort {
	host, port, _ := strings.Cut(text, ":")
	words, hostErr := hex.DecodeString(host)
	number, portErr := strconv.ParseUint(port, 16, 16)
	if hostErr != nil || portErr != nil || len(words)%4 != 0 {
		return netip.AddrPort{}
	}
	for word := range slices.Chunk(words, 4) {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}
	address, _ := netip.AddrFromSlice(words)
	return netip.AddrPortFrom(address.Unmap(), uint16(number))
}

// retransmittedSegments returns the kernel's counter, which is much cheaper to read than the sockets. It is "" if that
// fails.
func retransmittedSegments() string {
	text, _ := os.ReadFile("/proc/net/snmp")
	column := -1
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if column >= 0 && column < len(fields) {
			return fields[column]
		}
		column = slices.Index(fields, "RetransSegs")
	}
	return ""
}

// hasClients reports whether any client is connected to a listener and may still be sent something.
func hasClients(c *dataplane.Config, sockets []socket) bool {
	return slices.ContainsFunc(sockets, func(s socket) bool {
		switch s.state {
		case tcpSynSent, tcpFinWait2, tcpTimeWait, tcpClose, tcpListen:
			return false
		}
		listens := func(l dataplane.Listener) bool { return l.Port == int32(s.local.Port()) }
		return slices.Contains(c.Addresses, s.local.Addr()) && slices.ContainsFunc(c.Listeners, listens)
	})
}
