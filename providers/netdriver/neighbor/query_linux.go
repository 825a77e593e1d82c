package neighbor

import (
	"encoding/binary"
	"fmt"
	"syscall"
)

// From linux/neighbour.h.
const (
	tableHeaderSize = 4 // struct ndtmsg, which begins with the address family
	attrThresh3     = 4 // NDTA_THRESH3
)

// queryKernel reads the limits as "ip ntable show" does, which needs no privileges.
func queryKernel() (Limits, error) {
	dump, err := syscall.NetlinkRIB(syscall.RTM_GETNEIGHTBL, syscall.AF_UNSPEC)
	if err != nil {
		return nil, fmt.Errorf("list the neighbor tables: %w", err)
	}
	messages, err := syscall.ParseNetlinkMessage(dump)
	if err != nil {
		return nil, fmt.Errorf("parse the neighbor tables: %w", err)
	}
	names := map[byte]string{syscall.AF_INET: "ipv4", syscall.AF_INET6: "ipv6"}
	limits := Limits{}
	for _, message := range messages {
		if message.Header.Type != syscall.RTM_NEWNEIGHTBL || len(message.Data) < tableHeaderSize {
			continue
		}
		family := names[message.Data[0]]
		// The messages about single devices lack the attribute.
		if value := attribute(message.Data[tableHeaderSize:], attrThresh3); len(value) == 4 && family != "" {
			limits[family] = int(binary.NativeEndian.Uint32(value))
		}
	}
	return limits, nil
}

// attribute returns the value of a netlink attribute, or nil.
func attribute(attributes []byte, kind uint16) []byte {
	for len(attributes) >= syscall.SizeofRtAttr {
		length := int(binary.NativeEndian.Uint16(attributes))
		if length < syscall.SizeofRtAttr || length > len(attributes) {
			return nil
		}
		if binary.NativeEndian.Uint16(attributes[2:]) == kind {
			return attributes[syscall.SizeofRtAttr:length]
		}
		padded := (length + syscall.RTA_ALIGNTO - 1) &^ (syscall.RTA_ALIGNTO - 1)
		attributes = attributes[min(padded, len(attributes)):]
	}
	return nil
}
