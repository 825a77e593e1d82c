package config

import (
	"errors"
	"net"
	"net/netip"
)

// The values of awsgw.https_address that are not addresses.
const (
	HTTPSAuto = "auto"
	HTTPSOff  = "off"
)

func setHTTPSAddress(c *Config, v string) error {
	addr, err := netip.ParseAddr(v)
	if v != HTTPSAuto && v != HTTPSOff && (err != nil || addr.IsMulticast() || addr.Zone() != "") {
		return errors.New(
			"expected auto, off or an IP address without a port, such as 10.0.0.1: the port is always 443")
	}
	c.AWSGW.HTTPSAddress = v
	return nil
}

// HTTPSListen returns the host:port at which the gateway serves the cloud's names, or "" if that is turned off.
func (cfg *Config) HTTPSListen() string {
	host := cfg.AWSGW.HTTPSAddress
	switch host {
	case HTTPSOff, "":
		return ""
	case HTTPSAuto:
		host, _, _ = net.SplitHostPort(cfg.AWSGW.Listen) // Load has checked it
	}
	return net.JoinHostPort(host, "443")
}
