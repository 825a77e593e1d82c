//go:build linux

package linux

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/userdata"

	"github.com/mulgadc/spinifex/providers/netdriver"
)

// The values of a forwarding sysctl. The kernel forwards with any value but 0, and other software writes 1. So our own
// value records, until the next boot, that only guests need forwarding. While it is set, a guard chain keeps the host
// from routing for its neighbours. Docker, libvirt or the operator lift the guard by enabling forwarding as usual.
const (
	forwardingOff    = "0"
	forwardingShared = "1"
	forwardingOurs   = "2"
)

// The guard has a table of its own, because it follows the sysctl and not the plan.
const (
	guardTable = "spinifex_forwarding"
	guardChain = "guests_only"
)

const noRedirects = "net/ipv4/conf/all/accept_redirects 0"

func (f family) forwardingSysctl() string {
	if f == ipv6 {
		return "net/ipv6/conf/all/forwarding"
	}
	return "net/ipv4/ip_forward"
}

// readForwarding returns the forwarding sysctl of the calling thread's namespace.
func readForwarding(f family) string {
	value, err := os.ReadFile("/proc/sys/" + f.forwardingSysctl())
	if err != nil { // a kernel without IPv6
		return forwardingOff
	}
	return strings.TrimSpace(string(value))
}

// uplinkSettings6 let the host answer for its guests' IPv6 addresses on the uplink.
func uplinkSettings6(uplink string) string {
	if uplink == "" {
		return ""
	}
	return "net/ipv6/conf/" + uplink + "/proxy_ndp 1\nnet/ipv6/neigh/" + uplink + "/proxy_delay 0"
}

// forwards reports whether the calling thread's namespace has the settings that gateways need.
func (d *Driver) forwards(f family) bool {
	return readForwarding(f) != forwardingOff && (f == ipv4 || readSettings(uplinkSettings6(d.opts.Uplink)))
}

// enableForwarding lets the host forward the packets of guests. A host that already routes is left as it is.
func (d *Driver) enableForwarding(f family) error {
	return d.host.do(func() error {
		if f == ipv6 {
			if err := errors.Join(keepRouterAdvertisements(), writeSettings(uplinkSettings6(d.opts.Uplink))); err != nil {
				return err
			}
		}
		if readForwarding(f) != forwardingOff {
			return nil
		}
		if f == ipv4 && len(sysctlsSet("net/ipv4/conf/*/forwarding")) > 0 { // the host routes on single devices
			return writeSettings(f.forwardingSysctl() + " " + forwardingShared)
		}
		if err := d.setGuard(f, true); err != nil {
			return err
		}
		return writeSettings(f.forwardingSysctl() + " " + forwardingOurs)
	})
}

// releaseForwarding disables forwarding if nobody else has asked for it.
func (d *Driver) releaseForwarding(f family) error {
	return d.host.do(func() error {
		if readForwarding(f) == forwardingOurs {
			settings := f.forwardingSysctl() + " " + forwardingOff
			if f == ipv4 && readSettings(noRedirects) { // the kernel enables redirects when forwarding is disabled
				settings += "\n" + noRedirects
			}
			if err := writeSettings(settings); err != nil {
				return err
			}
		}
		return d.setGuard(f, false)
	})
}

// sysctlsSet returns the files of the sysctls that match a pattern and have the value 1.
func sysctlsSet(pattern string) []string {
	paths, _ := filepath.Glob("/proc/sys/" + pattern) // the patterns are constant
	return slices.DeleteFunc(paths, func(path string) bool {
		value, err := os.ReadFile(path)
		return err != nil || strings.TrimSpace(string(value)) != "1"
	})
}

// keepRouterAdvertisements preserves the host's default route: a host that forwards IPv6 ignores routers by default.
func keepRouterAdvertisements() error {
	for _, path := range sysctlsSet("net/ipv6/conf/*/accept_ra") {
		if err := os.WriteFile(path, []byte("2"), 0); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// guardRules returns the rules of the guard. It must be called in the host's namespace.
func (d *Driver) guardRules(f family) ([]rule, error) {
	rules := []rule{newRule(from(uplinkPrefix+"*"), accept()), newRule(to(uplinkPrefix+"*"), accept())}
	for _, pool := range slices.Concat(d.opts.Elastic, d.opts.IPv6) {
		if d.opts.Uplink != "" && familyOf(pool.Addr()) == f { // the guests of other nodes
			rules = append(rules, newRule(to(d.opts.Uplink), within(true, pool), accept()))
		}
	}
	// With br_netfilter, frames that only cross a bridge pass the forward hook too.
	if readSettings("net/bridge/bridge-nf-call-" + string(f) + "tables 1") {
		bridges, err := d.bridges()
		if err != nil {
			return nil, err
		}
		for _, name := range bridges {
			rules = append(rules, newRule(from(name), to(name), accept()))
		}
	}
	return append(rules, newRule(drop())), nil
}

// setGuard installs, repairs or removes the guard. It must be called in the host's namespace.
func (d *Driver) setGuard(f family, on bool) error {
	conn, err := nftables.New(nftables.WithNetNSFd(d.host.fd()))
	if err != nil {
		return err
	}
	table := &nftables.Table{Name: guardTable, Family: f.table().Family}
	guard := &nftables.Chain{Table: table, Name: guardChain}
	tables, err := conn.ListTablesOfFamily(table.Family)
	if err != nil {
		return fmt.Errorf("list nftables tables: %w", err)
	}
	installed := slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == guardTable })
	if installed {
		conn.DelTable(table) // sent only by Flush, together with what replaces it
	}
	if !on {
		return conn.Flush()
	}
	want, err := d.guardRules(f)
	if err != nil {
		return err
	}
	if installed && hasRules(conn, guard, want) {
		return nil
	}
	conn.AddTable(table)
	t := transaction{conn: conn}
	t.addChain(netdriver.OpAdd, guard, &chain{filter(nftables.ChainHookForward, 0), want})
	for _, r := range t.rules {
		conn.AddRule(r)
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("write the nftables table %s: %w", guardTable, err)
	}
	return nil
}

func hasRules(conn *nftables.Conn, ch *nftables.Chain, want []rule) bool {
	have, err := conn.GetRules(ch.Table, ch)
	return err == nil && slices.EqualFunc(have, want, func(h *nftables.Rule, w rule) bool {
		text, _ := userdata.GetString(h.UserData, userdata.TypeComment)
		return text == comment(w.text)
	})
}
