//go:build linux

package network

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

// BenchmarkEncryption measures TCP between the guests of two hosts with encryption on, beside plain VXLAN.
func BenchmarkEncryption(b *testing.B) {
	const switches = 3
	columns := []string{"path", "MB/s", "of plain VXLAN"}
	page := report.Report{Name: "network-encryption", Columns: columns, Setup: []string{
		"a cluster of three nodes in network namespaces of this machine, whose processors both encrypt and decrypt",
		fmt.Sprintf("one TCP connection, the median of %d rounds of %s, in %d alternating sets",
			rounds, roundTime, switches),
	}}
	s := start(b)
	s.allow(true)
	s.guests[1].Serve(80)
	_, err := s.guests[0].Asks(netlab.Probe{Protocol: "udp", To: s.addr, Port: 80})
	require.NoError(b, err)
	defer s.encryption("disable") // wireguard-go would outlive the nodes

	plain, encrypted := &path{name: "plain VXLAN"}, &path{}
	measure := func(p *path) {
		for range rounds / switches {
			p.rates = append(p.rates, throughput(b, s.guests[0], s.guests[1], s.addr))
		}
	}
	for range switches {
		s.encryption("disable")
		measure(plain)
		encrypted.name = "VXLAN in WireGuard (" + s.encryption("enable").Nodes[0].Implementation + ")"
		measure(encrypted)
	}
	for _, p := range []*path{plain, encrypted} {
		page.Rate(p.name+", MB/s", p.median())
		share := p.median() / plain.median()
		page.Rows = append(page.Rows, []string{p.name, fmt.Sprintf("%.0f", p.median()), fmt.Sprintf("%.3f", share)})
	}
	b.ReportMetric(encrypted.median()/plain.median(), "of-plain")
	require.NoError(b, page.Publish(*out))
}

func (s *site) encryption(command string) (status network.EncryptionStatus) {
	r := s.node.Spinifex("network", "encryption", command, "--output", "json")
	require.Zero(s.b, r.Status, r.Stderr)
	require.NoError(s.b, json.Unmarshal([]byte(r.Stdout), &status))
	return status
}
