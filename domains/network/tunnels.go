package network

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/privatefile"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	tunnelKeyFile   = "private.key"
	tunnelStateFile = "state.json"
	// handshakeWait is the time from a change to the first check for new sessions.
	handshakeWait = 200 * time.Millisecond
)

// tunnelPeers are the public keys of the other nodes, by their addresses.
type tunnelPeers map[netip.Addr]string

// savedTunnels is the content of tunnelStateFile.
type savedTunnels struct {
	Stage string      `json:"stage"`
	Peers tunnelPeers `json:"peers"`
}

// Tunnels keeps this host's end of the encrypted tunnels. It needs no store: a directory has the private key, and the
// last stage and peers.
type Tunnels struct {
	driver netdriver.Encrypter
	dir    string
	log    *slog.Logger
	wake   func()
	woken  <-chan struct{}

	mu    sync.Mutex // guards the driver and the fields below
	stage netdriver.EncryptionStage
	peers tunnelPeers
	// report and err are the result of the last apply. report.Stage is empty before the first.
	report networkapi.Tunnel
	err    error
	// changed is called when report changes, and must not block.
	changed func()
}

// NewTunnels returns Tunnels that keep their files in dir. It does no I/O.
func NewTunnels(driver netdriver.Encrypter, dir string, log *slog.Logger) *Tunnels {
	t := &Tunnels{driver: driver, dir: dir, log: log, changed: func() {}}
	t.wake, t.woken = reconciler.NewWake()
	return t
}

// Restore applies the saved state, and reports whether there are tunnels. Call it before creating any VPC. After an
// error, the VPCs must be isolated from other hosts.
func (t *Tunnels) Restore() (encrypted bool, err error) {
	text, err := privatefile.Read(filepath.Join(t.dir, tunnelStateFile))
	if errors.Is(err, fs.ErrNotExist) {
		// A key without a state means that the state was lost.
		if _, err := os.Stat(filepath.Join(t.dir, tunnelKeyFile)); errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
	}
	var saved savedTunnels
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	stage, stageErr := netdriver.ParseEncryptionStage(saved.Stage)
	if err := errors.Join(err, stageErr); err != nil {
		t.log.Error("cannot read the state of encryption; traffic to other nodes waits for the store", "error", err)
	}
	_, err = t.set(stage, saved.Peers)
	return true, err
}

// Run repairs the tunnels and tracks their sessions until ctx ends. It is idle while encryption is off.
func (t *Tunnels) Run(ctx context.Context) error {
	var next <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-t.woken:
			next = time.After(handshakeWait)
		case <-next:
			t.mu.Lock()
			if t.stage != netdriver.EncryptionOff || t.err != nil {
				t.apply()
				next = time.After(cadence.Wait(keepEvery))
			}
			t.mu.Unlock()
		}
	}
}

func (t *Tunnels) onChange(changed func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changed = changed
}

func (t *Tunnels) currentStage() netdriver.EncryptionStage {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stage
}

// unprotected reports whether encryption is on and plain traffic is not blocked.
func (t *Tunnels) unprotected() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stage == netdriver.EncryptionOn && errors.Is(t.err, netdriver.ErrUnprotected)
}

// set applies a stage and peers if they are new. It fails only if encryption is on and plain traffic is not blocked;
// other faults are in the report, and Run retries both.
func (t *Tunnels) set(stage netdriver.EncryptionStage, peers tunnelPeers) (networkapi.Tunnel, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.report.Stage != stage.String() || !maps.Equal(peers, t.peers) {
		t.stage = stage
		t.peers = peers
		t.apply()
		t.wake()
	}
	if stage == netdriver.EncryptionOn && errors.Is(t.err, netdriver.ErrUnprotected) {
		return t.report, t.err
	}
	return t.report, nil
}

// apply updates the files, the host and the report. The caller holds mu.
func (t *Tunnels) apply() {
	report := networkapi.Tunnel{Version: networkapi.Version, Stage: t.stage.String()}
	if t.stage == netdriver.EncryptionOff {
		_, err := t.driver.RemoveEncryption()
		t.err = errors.Join(err, os.RemoveAll(t.dir))
	} else {
		t.err = t.encrypt(&report)
	}
	if t.err != nil {
		report.Fault, _, _ = strings.Cut(t.err.Error(), "\n")
	}
	if reflect.DeepEqual(report, t.report) {
		return
	}
	if t.err != nil {
		t.log.Error("cannot set up network encryption", "stage", report.Stage, "error", t.err)
	} else if t.stage != netdriver.EncryptionOff || t.report.Stage != "" {
		t.log.Info("network encryption changed", "stage", report.Stage, "peers", len(t.peers),
			"connected", len(report.Connected))
	}
	t.report = report
	t.changed()
}

// encrypt enforces the stage even if the disk fails.
func (t *Tunnels) encrypt(report *networkapi.Tunnel) error {
	saveErr := t.save()
	want := netdriver.Encryption{Stage: t.stage}
	key, keyErr := t.privateKey()
	if keyErr == nil {
		want.PrivateKey = netdriver.TunnelKey(key.Bytes())
		report.PublicKey = base64.StdEncoding.EncodeToString(key.PublicKey().Bytes())
	}
	for addr, text := range t.peers {
		public, err := base64.StdEncoding.DecodeString(text)
		if err == nil && len(public) == len(netdriver.TunnelKey{}) && addr.Is4() && text != report.PublicKey {
			want.Peers = append(want.Peers,
				netdriver.TunnelPeer{Underlay: addr, PublicKey: netdriver.TunnelKey(public)})
		}
	}
	state, err := t.driver.Encrypt(want)
	report.Implementation = state.Implementation
	report.Connected = state.Connected
	return errors.Join(err, keyErr, saveErr)
}

func (t *Tunnels) save() error {
	text, err := json.Marshal(savedTunnels{Stage: t.stage.String(), Peers: t.peers})
	if err != nil {
		return err
	}
	path := filepath.Join(t.dir, tunnelStateFile)
	return fileFault(path, privatefile.Refresh(path, text))
}

// privateKey reads the key each time, so that deleting its file replaces it.
func (t *Tunnels) privateKey() (*ecdh.PrivateKey, error) {
	path := filepath.Join(t.dir, tunnelKeyFile)
	secret, err := privatefile.ReadOrCreate(path, func() ([]byte, error) {
		var key netdriver.TunnelKey
		_, err := rand.Read(key[:])
		return key[:], err
	})
	if err != nil {
		return nil, fileFault(path, err)
	}
	key, err := ecdh.X25519().NewPrivateKey(secret)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged; delete it to get a new key", path)
	}
	return key, nil
}

// fileFault omits the random name of a temporary file, which would make each retry publish a new fault.
func fileFault(path string, err error) error {
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("%s %s: %w", cause.Op, path, cause.Err)
	}
	return err
}
