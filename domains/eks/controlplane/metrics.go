package controlplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"

	"github.com/vishvananda/netlink"

	"github.com/mulgadc/spinifex/domains/eks/addons/sidecar"
	"github.com/mulgadc/spinifex/domains/eks/pki"
)

// serveMetrics serves the resource metrics API to this machine's API server, which alone has a front proxy certificate.
func (s *supervisor) serveMetrics(ctx context.Context) error {
	loopback, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.AddrReplace(loopback, &netlink.Addr{IPNet: netlink.NewIPNet(net.ParseIP(sidecar.MetricsIP))})
	}
	if err != nil {
		return fmt.Errorf("add the address of the metrics API: %w", err)
	}
	pair, err := s.keys.CA.Issue(pki.Subject{User: "metrics", Hosts: []string{"metrics-server.kube-system.svc"}})
	if err != nil {
		return err
	}
	certificate, err := pair.TLS()
	if err != nil {
		return err
	}
	proxyCA, err := os.ReadFile(proxyCAFile)
	if err != nil {
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	config.ClientCAs.AppendCertsFromPEM(proxyCA)
	listener, err := tls.Listen("tcp", fmt.Sprint(sidecar.MetricsIP, ":", sidecar.Port), config)
	if err != nil {
		return err
	}
	return serve(ctx, listener, sidecar.New(s.kube, s.log))
}
