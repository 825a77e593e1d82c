package qemu

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/machine"
)

// tap is the host's side of a guest's interface. It ends with the last descriptor.
type tap struct {
	file      *os.File
	name, mac string
	mtu       int
	// call has the helper configure the interface as the plugged device was.
	call []string
}

// onThread calls do on a thread that ends with it, and may therefore change its namespace.
func onThread(do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() { // the main thread never ends, and would keep the namespace
			defer runtime.UnlockOSThread()
			done <- onThread(do)
			return
		}
		done <- do()
	}()
	return <-done
}

// newNamespace makes a network namespace. It has no name, so it ends with QEMU, and its devices with it.
func newNamespace() (namespace *os.File, err error) {
	err = onThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		namespace, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	return namespace, err
}

func inNamespace(namespace *os.File, do func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return do()
	})
}

// plugTap has an interface plugged into a namespace and joins it with a new tap. Frames are redirected between the two,
// not bridged, so that the guest can have the very MAC address that the network knows.
func plugTap(ctx context.Context, namespace *os.File, nic machine.Interface, plug machine.PlugFunc) (*tap, error) {
	if err := plug(ctx, pathOf(namespace), nic); err != nil {
		return nil, fmt.Errorf("plug %s: %w", nic.ID, err)
	}
	t := &tap{name: objectName("tap", nic.ID)}
	err := inNamespace(namespace, func() error {
		port, err := netlink.LinkByName(nic.Name)
		if err != nil {
			return err
		}
		if err := t.takeAddresses(port); err != nil {
			return err
		}
		device := &netlink.Tuntap{
			LinkAttrs: netlink.LinkAttrs{Name: t.name}, Mode: netlink.TUNTAP_MODE_TAP,
			Flags: netlink.TUNTAP_NO_PI | netlink.TUNTAP_VNET_HDR, Queues: 1, NonPersist: true,
		}
		if err := netlink.LinkAdd(device); err != nil {
			return fmt.Errorf("create a tap device: %w", err)
		}
		t.file = device.Fds[0]
		return errors.Join(netlink.LinkSetMTU(device, t.mtu), redirect(device, port), redirect(port, device))
	})
	if err != nil {
		_ = t.file.Close()
		return nil, fmt.Errorf("interface %s: %w", nic.ID, err)
	}
	return t, nil
}

// takeAddresses moves the addresses and gateways of a plugged device into t.call.
func (t *tap) takeAddresses(port netlink.Link) error {
	t.mac, t.mtu = port.Attrs().HardwareAddr.String(), port.Attrs().MTU
	t.call = []string{"add_interface", t.mac, port.Attrs().Name, strconv.Itoa(t.mtu)}
	addresses, err := netlink.AddrList(port, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	routes, err := netlink.RouteList(port, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	for _, a := range addresses {
		if a.Scope == unix.RT_SCOPE_UNIVERSE {
			t.call = append(t.call, a.IPNet.String())
		}
		// Secondary addresses go with their primary one.
		if err := netlink.AddrDel(port, &a); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return err
		}
	}
	for _, r := range routes {
		if r.Gw != nil && (r.Dst == nil || r.Dst.IP.IsUnspecified()) {
			t.call = append(t.call, r.Gw.String())
		}
	}
	return nil
}

// redirect sends all that arrives at a device out of another, and keeps the host from speaking on it.
func redirect(from, to netlink.Link) error {
	err := os.WriteFile("/proc/sys/net/ipv6/conf/"+from.Attrs().Name+"/disable_ipv6", []byte("1"), 0)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	index, ingress := from.Attrs().Index, netlink.MakeHandle(0xffff, 0)
	queue := netlink.QdiscAttrs{LinkIndex: index, Handle: ingress, Parent: netlink.HANDLE_INGRESS}
	if err := netlink.QdiscAdd(&netlink.Ingress{QdiscAttrs: queue}); err != nil {
		return fmt.Errorf("add an ingress qdisc: %w", err)
	}
	if err := netlink.FilterAdd(&netlink.U32{
		FilterAttrs: netlink.FilterAttrs{LinkIndex: index, Parent: ingress, Protocol: unix.ETH_P_ALL},
		Actions:     []netlink.Action{netlink.NewMirredAction(to.Attrs().Index)},
	}); err != nil {
		return fmt.Errorf("add a u32 filter with a mirred action: %w", err)
	}
	return netlink.LinkSetUp(from)
}

func (q *monitor) addTap(ctx context.Context, t *tap) error {
	if err := q.exchange(ctx, "getfd", object{"fdname": t.name}, t.file, nil); err != nil {
		return err
	}
	if err := q.run(ctx, "netdev_add", object{"type": "tap", "id": t.name, "fd": t.name}); err != nil {
		return err
	}
	return q.run(ctx, "device_add", object{
		"driver": "virtio-net-pci", "id": t.name, "netdev": t.name, "mac": t.mac, "host_mtu": t.mtu, "romfile": "",
	})
}

// namespace opens QEMU's network namespace.
func (d *Driver) namespace(m *vm) (*os.File, error) {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.pid))
	if err != nil {
		return nil, err
	}
	if err := d.set.Kill(m.id, 0); err != nil { // the number may have been another process's
		_ = namespace.Close()
		return nil, err
	}
	return namespace, nil
}

// AttachInterface implements machine.Driver.
func (d *Driver) AttachInterface(ctx context.Context, id string, nic machine.Interface, plug machine.PlugFunc) error {
	return d.control(ctx, id, func(m *vm, q *monitor) error {
		if slices.Contains(m.Interfaces, nic) {
			return nil
		}
		if err := nic.Check(m.Interfaces); err != nil {
			return err
		}
		namespace, err := d.namespace(m)
		if err != nil {
			return err
		}
		defer func() { _ = namespace.Close() }()
		if err := q.removeInterface(ctx, namespace, nic); err != nil { // what an interrupted call has left
			return err
		}
		t, err := plugTap(ctx, namespace, nic, plug)
		if err != nil {
			return err
		}
		defer func() { _ = t.file.Close() }()
		if err := q.addTap(ctx, t); err != nil {
			return errors.Join(err, q.removeInterface(ctx, namespace, nic))
		}
		_ = m.ask(ctx, courtesyTimeout, t.call...) // the guest has DHCP, too
		m.Interfaces = append(m.Interfaces, nic)
		return m.save()
	})
}

// DetachInterface implements machine.Driver.
func (d *Driver) DetachInterface(ctx context.Context, id, interfaceID string) error {
	return d.control(ctx, id, func(m *vm, q *monitor) error {
		i := slices.IndexFunc(m.Interfaces, func(nic machine.Interface) bool { return nic.ID == interfaceID })
		if i < 0 {
			return nil
		}
		namespace, err := d.namespace(m)
		if err != nil {
			return err
		}
		defer func() { _ = namespace.Close() }()
		if err := q.removeInterface(ctx, namespace, m.Interfaces[i]); err != nil {
			return err
		}
		m.Interfaces = slices.Delete(m.Interfaces, i, i+1)
		return m.save()
	})
}

// removeInterface removes whatever there is of an interface. A guest that keeps the device keeps it without a link.
func (q *monitor) removeInterface(ctx context.Context, namespace *os.File, nic machine.Interface) error {
	name := objectName("tap", nic.ID)
	if _, err := q.unplug(ctx, name); err != nil {
		return err
	}
	_ = q.run(ctx, "netdev_del", object{"id": name}) // there may be none
	return inNamespace(namespace, func() error {
		for _, device := range []string{nic.Name, name} {
			link, err := netlink.LinkByName(device)
			if _, gone := errors.AsType[netlink.LinkNotFoundError](err); gone {
				continue
			}
			if err == nil {
				err = netlink.LinkDel(link)
			}
			if err != nil && !errors.Is(err, unix.ENODEV) {
				return err
			}
		}
		return nil
	})
}
