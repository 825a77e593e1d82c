package config

import (
	"errors"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// Ceph configures replicated volumes.
type Ceph struct {
	// Monitors are the HOST:PORT addresses of an existing Ceph cluster. Without any, "spinifex ceph enable" creates one.
	Monitors []string
	// User, without the prefix "client.", KeyFile and Pool belong to the existing cluster.
	User, KeyFile, Pool string
	// Address is where this node's Ceph daemons listen. If it is not valid, they use the node's cluster address.
	Address netip.Addr
	// OSDMemoryMiB is the memory target of each OSD on this node.
	OSDMemoryMiB int64
}

var (
	cephNamePattern = regexp.MustCompile(`^[A-Za-z0-9][-_.A-Za-z0-9]*$`)
	cephHostPattern = regexp.MustCompile(`^[A-Za-z0-9:][-.:A-Za-z0-9]*$`)
)

func cephSettings() []setting {
	return []setting{
		{key: "ceph.monitors", set: setCephMonitors},
		{key: "ceph.user", def: "spinifex", set: func(c *Config, v string) error {
			return setCephName(&c.Ceph.User, strings.TrimPrefix(v, "client."))
		}},
		{key: "ceph.key_file", set: func(c *Config, v string) error {
			if v == "" {
				c.Ceph.KeyFile = ""
				return nil
			}
			return setPath(&c.Ceph.KeyFile, v)
		}},
		{key: "ceph.pool", def: "spinifex", set: func(c *Config, v string) error {
			return setCephName(&c.Ceph.Pool, v)
		}},
		{key: "ceph.address", set: func(c *Config, v string) error { return setIPv4(&c.Ceph.Address, v) }},
		{key: "ceph.osd_memory_mib", def: "1024", number: true, set: func(c *Config, v string) error {
			return setObjectsMiB(&c.Ceph.OSDMemoryMiB, v, 896) // Ceph's minimum
		}},
	}
}

func setCephName(field *string, v string) error {
	if !cephNamePattern.MatchString(v) {
		return errors.New("expected letters, digits, dots, dashes and underscores")
	}
	*field = v
	return nil
}

// setCephMonitors adds the port of Ceph's protocol v2 where none is given.
func setCephMonitors(c *Config, v string) error {
	c.Ceph.Monitors = nil
	if strings.TrimSpace(v) == "" {
		return nil
	}
	for text := range strings.SplitSeq(v, ",") {
		text = strings.TrimSpace(text)
		host, port, err := net.SplitHostPort(text)
		if err != nil {
			host, port = strings.Trim(text, "[]"), "3300"
		}
		number, err := strconv.ParseUint(port, 10, 16)
		_, notIP := netip.ParseAddr(host)
		validHost := cephHostPattern.MatchString(host) && (notIP == nil || !strings.Contains(host, ":"))
		if err != nil || number == 0 || !validHost {
			return errors.New("expected comma-separated HOST or HOST:PORT, such as 10.0.0.21,10.0.0.22:3300")
		}
		c.Ceph.Monitors = append(c.Ceph.Monitors, net.JoinHostPort(host, port))
	}
	return nil
}

func (c *Ceph) faults() []error {
	if (len(c.Monitors) == 0) == (c.KeyFile == "") {
		return nil
	}
	return []error{&Fault{Key: "ceph.monitors", From: "configuration", Problem: "and ceph.key_file need each other"}}
}
