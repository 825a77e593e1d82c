package cephapi

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const accessTimeout = 5 * time.Second

// Access is what an RBD client needs. The user has Ceph's "profile rbd" on Pool, which includes blocklisting.
type Access struct {
	FSID string `json:"fsid"`
	// Monitors are the HOST:PORT addresses of the monitors, for Ceph's protocol v2. They change when nodes are
	// replaced, so fetch them for each attachment.
	Monitors []string `json:"monitors"`
	Pool     string   `json:"pool"`
	// User is the name without the prefix "client.".
	User string `json:"user"`
	// Key is the user's secret in base64. It must not appear on a command line or in a log.
	Key string `json:"key"`
}

// LogValue implements slog.LogValuer, and leaves the key out.
func (a Access) LogValue() slog.Value { return slog.StringValue(a.User + "@" + a.Pool) }

// Config returns a ceph.conf for a client. It contains no secret.
func (a Access) Config() string {
	var monitors []string
	for _, address := range a.Monitors {
		monitors = append(monitors, "[v2:"+address+"]")
	}
	lines := []string{
		"[global]",
		"mon_host = " + strings.Join(monitors, " "),
		"ms_client_mode = secure",
		"ms_mon_client_mode = secure",
		// Leave a lost monitor after 8 s instead of 30.
		"mon_client_ping_interval = 2",
		"mon_client_ping_timeout = 8",
		// A client can miss the map that marks an OSD down. Make it request a new map once an operation has
		// waited 2 to 4 s, instead of 10 to 15 s.
		"objecter_timeout = 2",
		"objecter_tick_interval = 2",
		// Recording the time of a read is a write. On a full pool it would keep an export from finishing.
		"rbd_atime_update_interval = 0",
		"log_to_file = false",
		"admin_socket =",
	}
	if a.FSID != "" {
		lines = append(lines, "fsid = "+a.FSID)
	}
	return strings.Join(lines, "\n") + "\n"
}

// Keyring returns the content of a keyring file with the user's key.
func (a Access) Keyring() string { return fmt.Sprintf("[client.%s]\nkey = %s\n", a.User, a.Key) }

// AccessCall returns the pool's Access, or nil if the cloud has no pool. Use GetAccess to call it.
func AccessCall() rpc.Method[rpc.None, *Access] {
	return rpc.Method[rpc.None, *Access]{
		Subject:  "spinifex.ceph.access",
		Route:    rpc.AllDaemons, // a lost node must not delay a recovery
		From:     []rpc.Role{rpc.Agent},
		Request:  rpc.Empty{},
		Response: rpc.ValueOnly[*Access]{Codec: rpc.JSON[*Access]{}},
		Parallel: 16,
		Timeout:  accessTimeout,
	}
}

// GetAccess requests the Access from a daemon. It returns ErrDisabled if the cloud has no pool; other errors are
// temporary. Daemons and agents may call it.
func GetAccess(ctx context.Context, from rpc.Endpoint) (Access, error) {
	ctx, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()
	access, err := AccessCall().Call(ctx, from, rpc.None{})
	if err != nil {
		return Access{}, fmt.Errorf("request access to the Ceph pool: %w", err)
	}
	if access == nil {
		return Access{}, ErrDisabled
	}
	return *access, nil
}
