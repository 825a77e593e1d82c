package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

const joinServiceGroup = `join its group (sudo usermod -aG spinifex "$USER") and log in again`

// clientConfig finds the clients' files of the user's own node, or else those that the machine's service shares.
func (a *app) clientConfig() (awsgw.ClientConfig, error) {
	cfg, err := a.load()
	if err != nil {
		return awsgw.ClientConfig{}, err
	}
	dataDir := cfg.Node.DataDir
	var client awsgw.ClientConfig
	if a.dataDir == "" && dataDir == config.DefaultDataDir(a.environ, a.host) {
		client, err = a.ownOrService(dataDir, awsgw.SharedDir)
	} else {
		client, err = awsgw.ReadClientConfig(filepath.Join(dataDir, "aws"))
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("no gateway has run in %s yet: start spinifex up, or pass another --data-dir", dataDir)
	}
	return client, failed(err)
}

// ownOrService chooses the user's own cloud, unless there is none, or it is stopped and the service is running.
func (a *app) ownOrService(dataDir, sharedDir string) (awsgw.ClientConfig, error) {
	own, err := awsgw.ReadClientConfig(filepath.Join(dataDir, "aws"))
	missing := errors.Is(err, fs.ErrNotExist)
	if !missing && (err != nil || gatewayRuns(dataDir)) {
		return own, err
	}
	service, err := awsgw.ReadClientConfig(sharedDir)
	denied := errors.Is(err, fs.ErrPermission)
	switch {
	case missing && denied:
		return service, fmt.Errorf("%w: %s", err, joinServiceGroup)
	case missing, err == nil && acceptsConnections(service.Endpoint):
		return service, err
	case denied:
		a.say("using your stopped cloud in " + dataDir + "; to use this machine's service, " + joinServiceGroup)
	}
	return own, nil
}

// gatewayRuns reports whether a process of this user runs the gateway of a data directory. The endpoint cannot tell,
// because the service has the same one by default. Probing the lock could make a starting node fail.
func gatewayRuns(dataDir string) bool {
	path := filepath.Join(dataDir, "roles", string(node.RoleAWSGW), "lock")
	text, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || syscall.Kill(pid, 0) != nil {
		return false
	}
	// After a reboot the id may belong to another process, which does not have the file open.
	lock, err := os.Stat(path)
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil || len(descriptors) == 0 {
		return true // a program with file capabilities hides its descriptors
	}
	return slices.ContainsFunc(descriptors, func(descriptor string) bool {
		file, err := os.Stat(descriptor)
		return err == nil && os.SameFile(file, lock)
	})
}

// acceptsConnections reports whether anything listens at a gateway's URL.
func acceptsConnections(endpoint string) bool {
	address, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	conn, err := net.DialTimeout("tcp", address.Host, time.Second)
	if err != nil {
		return false
	}
	_ = conn.Close() // it was only a probe
	return true
}
