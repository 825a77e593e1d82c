package vpcd

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/forksafe"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/linux"
	"github.com/mulgadc/spinifex/providers/netdriver/wireguard"
)

// lockName is a socket that the process which makes a host's networks listens on and never answers at: two would undo each
// other's work. Such names belong to a network namespace, as the networks do, and are free when their process ends.
const lockName = "@spinifex-vpcd"

// openLinux opens the driver linux, when this process may make networks and no other does.
func openLinux(cfg *config.Config, log *slog.Logger) (netdriver.Driver, error) {
	if err := linux.Allowed(); err != nil {
		return nil, err
	}
	lock, err := lockHost()
	if err != nil {
		return nil, err
	}
	driver, err := linux.New(linux.Options{Elastic: cfg.Network.PublicPool, IPv6: cfg.Network.IPv6Pool, Uplink: cfg.Network.Uplink, Log: log})
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return &lockedDriver{driver, lock}, nil
}

// linuxCapabilities are those of the driver linux, none where this process may not make networks.
func linuxCapabilities() netdriver.Capabilities {
	if linux.Allowed() != nil {
		return nil
	}
	return linux.Capabilities()
}

// lockedDriver gives the host's lock back when it is closed.
type lockedDriver struct {
	*linux.Driver
	lock net.Listener
}

func (d *lockedDriver) Close() error { return errors.Join(d.Driver.Close(), d.lock.Close()) }

func lockHost() (net.Listener, error) {
	lock, err := forksafe.Bind(context.Background(), net.Listen, "unix", lockName)
	if errors.Is(err, unix.EADDRINUSE) {
		return nil, errors.New("another spinifex process manages this host's networks")
	}
	return lock, err
}

// RunWireGuard runs wireguard-go and exits if the driver started this process for that. Otherwise it returns.
func RunWireGuard() { wireguard.Main() }
