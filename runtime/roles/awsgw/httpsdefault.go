package awsgw

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// httpsMarker is a file in the data directory of a node whose gateway opens port 443 by default.
const httpsMarker = "https-by-default"

// httpsListen returns the address at which the gateway opens port 443, or "". A node that an earlier release has run
// leaves the port to the host's other programs until its operator asks for it.
func httpsListen(cfg *config.Config) (string, error) {
	if cfg.AWSGW.HTTPSAddress != config.HTTPSAuto || cfg.Network.GuestAPI == config.GuestAPIOn {
		return cfg.HTTPSListen(), nil
	}
	marker := filepath.Join(cfg.Node.DataDir, httpsMarker)
	if _, err := os.Stat(marker); err == nil {
		return cfg.HTTPSListen(), nil
	}
	// Every release's gateway writes this file when it starts.
	if _, err := os.Stat(filepath.Join(cfg.Node.DataDir, "aws", "config")); err == nil {
		return "", nil
	}
	return cfg.HTTPSListen(), privatefile.Write(marker, nil)
}

// HTTPSAddrs returns the address at which others reach port 443 of a listening gateway. If there is none, it logs why.
func HTTPSAddrs(ctx context.Context, gateway *Gateway, cfg *config.Config, log *slog.Logger) []netip.Addr {
	listener, err := gateway.HTTPS()
	if err != nil {
		level := slog.LevelWarn
		if cfg.AWSGW.HTTPSAddress == config.HTTPSAuto { // normal for an unprivileged user or a second cloud
			level = slog.LevelInfo
		}
		log.Log(ctx, level, "cannot listen on port 443; the cloud's names do not lead to this gateway", "error", err)
	}
	switch {
	case !listener.IsValid():
		return nil
	case listener.Addr().IsUnspecified():
		return []netip.Addr{primaryAddr()}
	}
	return []netip.Addr{listener.Addr()}
}

// primaryAddr returns the source address of the host's default route, or else its first routable address.
func primaryAddr() netip.Addr {
	// Connecting a UDP socket only looks up the route; nothing is sent.
	conn, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 9})
	if err == nil {
		defer conn.Close()
		return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	}
	addrs, _ := net.InterfaceAddrs() // without them, loopback remains
	for _, addr := range addrs {
		prefix, err := netip.ParsePrefix(addr.String())
		if err == nil && prefix.Addr().IsGlobalUnicast() {
			return prefix.Addr()
		}
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}
