package ceph

import (
	"crypto/rand"
	"net/netip"
	"slices"
	"strings"
	"uuid"
)

const (
	recordVersion = 1
	clusterKey    = "cluster"
	reportKey     = "report"
	disabledKey   = "disabled"
	faultPrefix   = "fault."

	// The pool and the users of a cluster that the cloud runs.
	poolName   = "spinifex"
	clientName = "spinifex"
	adminName  = "admin"
	// monitorsName stands for the key that the monitors share.
	monitorsName = "mon."

	// copies is the number of copies of every block, and so the least number of nodes.
	copies      = 3
	monitorPort = 3300
)

// cluster is the desired state. All writers use compare-and-swap.
type cluster struct {
	FSID string `json:"fsid"`
	Pool string `json:"pool"`
	User string `json:"user"`
	// Generation is cephapi.State.Generation.
	Generation int `json:"generation,omitzero"`
	// External lists the monitors of an existing cluster. If it is set, only SealedClientKey of the following is.
	External []string `json:"external,omitzero"`

	SealedClientKey  string `json:"sealed_client_key"`
	SealedAdminKey   string `json:"sealed_admin_key,omitzero"`
	SealedMonitorKey string `json:"sealed_monitor_key,omitzero"`
	// Rotations counts how often these keys have been replaced.
	Rotations int       `json:"rotations,omitzero"`
	Rotation  *rotation `json:"rotation,omitzero"`

	Monitors []monitor `json:"monitors,omitzero"`
	Disks    []disk    `json:"disks,omitzero"`
	// Addresses has the address of each node that has a disk.
	Addresses map[string]netip.Addr `json:"addresses,omitzero"`
	// NextOSD is the number of the next disk. Numbers are never reused, so a late command cannot hit another disk.
	NextOSD int `json:"next_osd,omitzero"`
	// Retired lists the UUIDs of removed disks, whose OSDs are purged once they are down.
	Retired []string `json:"retired,omitzero"`
}

// monitor is a monitor, and the manager beside it.
type monitor struct {
	// Name is never reused, so an empty store cannot pass for one that has taken part in a quorum.
	Name    string     `json:"name"`
	Node    string     `json:"node"`
	Address netip.Addr `json:"address"`
	// Founder is set for the monitors of the first monitor map.
	Founder bool `json:"founder,omitzero"`
	// Created is set by the node before it first starts the monitor. Joined is set once the monitor map has had it.
	Created bool `json:"created,omitzero"`
	Joined  bool `json:"joined,omitzero"`
	// Obsolete is set while the node lacks the monitor's store or has another address.
	Obsolete bool `json:"obsolete,omitzero"`
}

// DiskSpec names a block device, or a file to create.
type DiskSpec struct {
	Node string `json:"node"`
	Path string `json:"path"`
	// FileSize is in bytes, and 0 for a block device.
	FileSize int64 `json:"file_size,omitzero"`
}

// disk is the storage of one OSD.
type disk struct {
	DiskSpec
	OSD  int    `json:"osd"`
	UUID string `json:"uuid"`
	// Formatted is set by the node before it first starts the OSD. A formatted disk is never formatted again.
	Formatted bool `json:"formatted,omitzero"`
	// Removing disks leave the record once their data is safe on others.
	Removing bool `json:"removing,omitzero"`
}

// nodeFault is why a node cannot do its part.
type nodeFault struct {
	Node  string `json:"node"`
	Error string `json:"error"`
}

func (c *cluster) managed() bool { return c != nil && len(c.External) == 0 }

func (m monitor) endpoint() string { return netip.AddrPortFrom(m.Address, monitorPort).String() }

// endpoints returns the addresses of the monitors.
func (c *cluster) endpoints() []string {
	endpoints := slices.Clone(c.External)
	for _, m := range c.Monitors {
		endpoints = append(endpoints, m.endpoint())
	}
	return endpoints
}

// monitorOn returns the node's monitor, or nil.
func (c *cluster) monitorOn(node string) *monitor {
	for i := range c.Monitors {
		if c.Monitors[i].Node == node {
			return &c.Monitors[i]
		}
	}
	return nil
}

// runsOn reports whether a node has a monitor or a disk.
func (c *cluster) runsOn(node string) bool {
	return c.monitorOn(node) != nil || len(c.disksOn(node)) > 0
}

// nodes returns the sorted names of the nodes that have a monitor or a disk.
func (c *cluster) nodes() []string {
	var nodes []string
	for _, m := range c.Monitors {
		nodes = append(nodes, m.Node)
	}
	for _, d := range c.Disks {
		nodes = append(nodes, d.Node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (c *cluster) disksOn(node string) []disk {
	return slices.DeleteFunc(slices.Clone(c.Disks), func(d disk) bool { return d.Node != node })
}

// diskAt returns the newest disk at a path, or nil. A replaced disk shares its path with its successor for a while.
func (c *cluster) diskAt(node, path string) *disk {
	for i, d := range slices.Backward(c.Disks) {
		if d.Node == node && d.Path == path {
			return &c.Disks[i]
		}
	}
	return nil
}

// storageNodes returns the sorted names of the nodes with a disk that stays.
func (c *cluster) storageNodes() []string {
	var nodes []string
	for _, d := range c.Disks {
		if !d.Removing {
			nodes = append(nodes, d.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (c *cluster) addDisk(spec DiskSpec) {
	c.Disks = append(c.Disks, disk{DiskSpec: spec, OSD: c.NextOSD, UUID: uuid.NewV4().String()})
	c.NextOSD++
}

func (c *cluster) addMonitor(node string, founder bool) {
	name := "m" + strings.ToLower(rand.Text()[:6]) + "-" + node // Ceph takes a leading digit for a rank
	c.Monitors = append(c.Monitors, monitor{Name: name, Node: node, Address: c.Addresses[node], Founder: founder})
}
