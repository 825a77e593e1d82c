package conntrack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
)

// From linux/netlink.h and linux/netfilter/nfnetlink_conntrack.h.
const (
	netlinkNetfilter = 12
	messageGet       = 1<<8 | 1 // NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET
	familyIPv4       = 2
	protocolTCP      = 6
	headerSize       = 4 // struct nfgenmsg

	tupleOriginal, tupleReply   = 1, 2
	tupleIP, tupleProtocol      = 1, 2
	ipSource, ipDestination     = 1, 2
	protocolNumber              = 1
	portSource, portDestination = 2, 3
)

// OriginalSource returns the address that the client of an IPv4 TCP connection had before the calling thread's network
// namespace translated it. client and server are the addresses that the server sees.
func OriginalSource(client, server netip.AddrPort) (netip.AddrPort, error) {
	query, err := encodeReplyTuple(server, client)
	if err != nil {
		return netip.AddrPort{}, err
	}
	// The kernel marks the entry as part of a multipart message that it never ends. Package nl takes the
	// acknowledgement for its end, whereas netlink.Conn would keep waiting.
	request := nl.NewNetlinkRequest(messageGet, int(netlink.Acknowledge))
	request.AddRawData(append([]byte{familyIPv4, 0, 0, 0}, query...))
	replies, err := request.Execute(netlinkNetfilter, 0)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("look up the connection from %s to %s: %w", client, server, err)
	}
	if len(replies) == 0 || len(replies[0]) < headerSize {
		return netip.AddrPort{}, errors.New("conntrack sent a malformed response")
	}
	return decodeOriginalSource(replies[0][headerSize:])
}

func encodeReplyTuple(from, to netip.AddrPort) ([]byte, error) {
	e := netlink.NewAttributeEncoder()
	e.ByteOrder = binary.BigEndian
	e.Nested(tupleReply, func(tuple *netlink.AttributeEncoder) error {
		tuple.Nested(tupleIP, func(ip *netlink.AttributeEncoder) error {
			ip.Bytes(ipSource, from.Addr().AsSlice())
			ip.Bytes(ipDestination, to.Addr().AsSlice())
			return nil
		})
		tuple.Nested(tupleProtocol, func(protocol *netlink.AttributeEncoder) error {
			protocol.Uint8(protocolNumber, protocolTCP)
			protocol.Uint16(portSource, from.Port())
			protocol.Uint16(portDestination, to.Port())
			return nil
		})
		return nil
	})
	return e.Encode()
}

func decodeOriginalSource(attributes []byte) (netip.AddrPort, error) {
	addr, ok := netip.AddrFromSlice(find(attributes, tupleOriginal, tupleIP, ipSource))
	port := find(attributes, tupleOriginal, tupleProtocol, portSource)
	if !ok || len(port) != 2 {
		return netip.AddrPort{}, errors.New("conntrack sent an entry without a source")
	}
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(port)), nil
}

// find returns the value of a nested attribute, or nil.
func find(attributes []byte, path ...uint16) []byte {
	if len(path) == 0 {
		return attributes
	}
	d, err := netlink.NewAttributeDecoder(attributes)
	for err == nil && d.Next() {
		if d.Type() == path[0] {
			return find(d.Bytes(), path[1:]...)
		}
	}
	return nil
}
