package container

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIsRemote(t *testing.T) {
	for addr, want := range map[string]bool{
		"10.0.0.5": true, "192.0.2.1": true, "fd12::1": true, "2001:db8::1": true,
		"127.0.0.1": false, "::1": false, "0.0.0.0": false, "fe80::1": false,
		"169.254.169.254": false, "::ffff:169.254.169.254": false, "fd00:ec2::254": false, "fd00:ec2::254%eth0": false,
	} {
		assert.Equal(t, want, isRemote(netip.MustParseAddr(addr)), addr)
	}
}
