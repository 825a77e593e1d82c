package network

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

const (
	interfaceAddr = "10.0.0.5"
	serverAddr    = "10.0.0.1"
)

// rig is a Manager whose VPC is a namespace with one server and no way out.
type rig struct {
	*Manager
	vpc   *sandbox.Namespace
	plugs atomic.Int32
}

func newRig(t testing.TB) *rig {
	vpc, err := sandbox.New(sandbox.Network)
	require.NoError(t, err)
	t.Cleanup(vpc.Close)
	r := &rig{vpc: vpc}
	r.Manager = newManager(r.plugInterface, slog.New(slog.DiscardHandler), &files{
		dir:     t.TempDir(),
		enabled: func() (bool, error) { return false, nil },
	})
	t.Cleanup(func() {
		for _, router := range r.routers {
			router.Close()
		}
	})
	return r
}

func (r *rig) plugInterface(_ context.Context, _, namespace, device string) error {
	r.plugs.Add(1)
	target, err := netns.GetFromPath(namespace)
	if err != nil {
		return err
	}
	defer target.Close()
	guest, err := netlink.NewHandleAt(target, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer guest.Close()
	configure := func(links *netlink.Handle, name, addr string) error {
		link, err := links.LinkByName(name)
		if err != nil {
			return err
		}
		own := &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(addr), Mask: net.CIDRMask(24, 32)}}
		return errors.Join(links.AddrAdd(link, own), links.LinkSetUp(link))
	}
	return r.vpc.InNetwork(func() error {
		attrs := netlink.NewLinkAttrs()
		attrs.Name = "port"
		attrs.MTU = 1450
		return errors.Join(
			netlink.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: device, PeerNamespace: netlink.NsFd(target)}),
			configure(&netlink.Handle{}, "port", serverAddr),
			configure(guest, device, interfaceAddr),
			guest.RouteAdd(&netlink.Route{Gw: net.ParseIP(serverAddr)}),
		)
	})
}

func launch() *lambdaapi.Launch {
	return &lambdaapi.Launch{Network: lambdaapi.Network{Interface: "eni-1"}}
}

func (r *rig) attach(t *testing.T) *Attachment {
	a, err := r.Attach(t.Context(), launch(), Guest{})
	require.NoError(t, err)
	t.Cleanup(a.Close)
	return a
}

// serve tells each client its address.
func serve(t *testing.T, in *sandbox.Namespace) {
	var listener net.Listener
	require.NoError(t, in.InNetwork(func() (err error) {
		listener, err = net.Listen("tcp4", ":80")
		return err
	}))
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = io.WriteString(conn, conn.RemoteAddr().(*net.TCPAddr).IP.String())
			_ = conn.Close()
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait()
	})
}

func seenAs(from *sandbox.Namespace, server string, timeout time.Duration) (addr string, err error) {
	err = from.InNetwork(func() error {
		conn, err := net.DialTimeout("tcp4", net.JoinHostPort(server, "80"), timeout)
		if err != nil {
			return err
		}
		defer conn.Close()
		text, err := io.ReadAll(conn)
		addr = string(text)
		return err
	})
	return addr, err
}

func addressOf(t *testing.T, a *Attachment) (addr string) {
	require.NoError(t, a.Namespace.InNetwork(func() error {
		routes, err := netlink.RouteGet(net.ParseIP(serverAddr))
		if err == nil {
			addr = routes[0].Src.String()
		}
		return err
	}))
	return addr
}

func TestAttach_SandboxesShareTheInterface(t *testing.T) {
	r := newRig(t)
	serve(t, r.vpc)
	var starting sync.WaitGroup
	for range 8 {
		starting.Go(func() {
			a, err := r.Attach(t.Context(), launch(), Guest{})
			if !assert.NoError(t, err) {
				return
			}
			defer a.Close()
			addr, err := seenAs(a.Namespace, serverAddr, time.Minute)
			assert.NoError(t, err)
			assert.Equal(t, interfaceAddr, addr)
		})
	}
	starting.Wait()
	assert.EqualValues(t, 1, r.plugs.Load())
}

func TestAttach_SandboxesAcceptNoConnections(t *testing.T) {
	r := newRig(t)
	server, neighbour := r.attach(t), r.attach(t)
	serve(t, server.Namespace)
	addr := addressOf(t, server)
	_, err := seenAs(server.Namespace, addr, time.Minute)
	require.NoError(t, err, "from itself")

	_, err = seenAs(neighbour.Namespace, addr, 300*time.Millisecond)
	assert.Error(t, err, "from another sandbox")
	require.NoError(t, r.vpc.InNetwork(func() error {
		to := netlink.NewIPNet(net.ParseIP(addr))
		return netlink.RouteAdd(&netlink.Route{Dst: to, Gw: net.ParseIP(interfaceAddr)})
	}))
	_, err = seenAs(r.vpc, addr, 300*time.Millisecond)
	assert.Error(t, err, "from the VPC")
}

func TestAttach_AfterTheInterfaceWasRemoved(t *testing.T) {
	r := newRig(t)
	serve(t, r.vpc)
	old := r.attach(t)
	assert.Equal(t, 1, r.dropUnplugged())
	assert.False(t, old.Broken())

	require.NoError(t, r.vpc.InNetwork(func() error {
		return netlink.LinkDel(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "port"}})
	}))
	fresh := r.attach(t)
	assert.True(t, old.Broken())
	assert.False(t, fresh.Broken())
	_, err := seenAs(fresh.Namespace, serverAddr, time.Minute)
	assert.NoError(t, err)
}

func TestAttach_PlugFails(t *testing.T) {
	r := newRig(t)
	r.plug = func(context.Context, string, string, string) error { return errors.New("no such interface") }
	_, err := r.Attach(t.Context(), launch(), Guest{})
	assert.ErrorContains(t, err, "eni-1: no such interface")
	assert.Empty(t, r.routers)
}

func TestFiles_AddTheCloudsRoot(t *testing.T) {
	layer := t.TempDir()
	const public = "-----BEGIN CERTIFICATE-----public"
	require.NoError(t, os.MkdirAll(filepath.Join(layer, "etc/ssl"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(layer, "etc/ssl/cert.pem"), []byte(public), 0o644))
	f := &files{
		dir:     t.TempDir(),
		url:     "https://api.test",
		enabled: func() (bool, error) { return true, nil },
		loadCA:  func() ([]byte, error) { return []byte("cloud"), nil },
	}
	guest := Guest{Layers: []string{layer}, Env: []string{"AWS_CA_BUNDLE=/own"}}
	env, mounts, err := f.prepare(guest)
	require.NoError(t, err)
	assert.Contains(t, env, "AWS_ENDPOINT_URL=https://api.test")
	assert.NotContains(t, env, "AWS_CA_BUNDLE=/etc/spinifex/ca-bundle.pem")
	require.Len(t, mounts, 3)
	bundle := filepath.Join(mounts[2].Source, "ca-bundle.pem")

	require.NoError(t, os.Truncate(bundle, 0))
	_, again, err := f.prepare(guest)
	require.NoError(t, err)
	assert.Equal(t, mounts, again)
	text, err := os.ReadFile(bundle)
	require.NoError(t, err)
	assert.Equal(t, public+"\ncloud", string(text))

	require.NoError(t, f.removeUnused(time.Now()))
	assert.FileExists(t, bundle)
	require.NoError(t, f.removeUnused(time.Now().Add(2*keepFiles)))
	assert.NoFileExists(t, bundle)
}

func BenchmarkAttach(b *testing.B) {
	r := newRig(b)
	for b.Loop() {
		a, err := r.Attach(b.Context(), launch(), Guest{})
		require.NoError(b, err)
		b.Cleanup(a.Close)
	}
}
