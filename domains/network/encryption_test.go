package network

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// fakeEncrypter has a session with every peer, unless it has a fault.
type fakeEncrypter struct {
	mu    sync.Mutex
	want  netdriver.Encryption
	fault error
}

func (e *fakeEncrypter) Encrypt(want netdriver.Encryption) (netdriver.TunnelState, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.want = want
	if e.fault != nil {
		return netdriver.TunnelState{}, e.fault
	}
	state := netdriver.TunnelState{Implementation: netdriver.KernelWireGuard}
	for _, peer := range want.Peers {
		state.Connected = append(state.Connected, peer.Underlay)
	}
	slices.SortFunc(state.Connected, netip.Addr.Compare)
	return state, nil
}

func (e *fakeEncrypter) RemoveEncryption() (bool, error) {
	_, _ = e.Encrypt(netdriver.Encryption{})
	return true, nil
}

func (e *fakeEncrypter) last() netdriver.Encryption {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.want
}

type namedDriver struct {
	netdriver.Driver
	name string
}

func (d namedDriver) Name() string { return d.name }

func newTestTunnels(e *fakeEncrypter, dir string) *Tunnels {
	return NewTunnels(e, dir, slog.New(slog.DiscardHandler))
}

// encryptingHost starts a node, and waits for its first pass.
func (c *cloud) encryptingHost(n byte, e *fakeEncrypter) (s *Service, stop func()) {
	tunnels := newTestTunnels(e, c.t.TempDir())
	c.background(tunnels.Run)
	_, s, stop = c.hostWith(fmt.Sprint("n", n), n, func(deps *Deps) {
		deps.Driver = namedDriver{deps.Driver, encryptingDriver}
		deps.Tunnels = tunnels
	}, netdriver.CapForwarding)
	_ = s.Converge(c.t.Context(), false) // some tests expect it to fail
	return s, stop
}

func (c *cloud) encryptionAdmin(removed ...string) EncryptionAdmin {
	return EncryptionAdmin{
		Bucket:     c.bucket(networkapi.Bucket),
		Registered: func(_ context.Context, node string) (bool, error) { return !slices.Contains(removed, node), nil },
	}
}

// changeEncryption returns the stages that the cloud has entered.
func (c *cloud) changeEncryption(change EncryptionChange) (stages []string, err error) {
	change.Wait = time.Minute
	change.Progress = func(stage string) { stages = append(stages, stage) }
	_, err = c.encryptionAdmin().Change(c.t.Context(), change)
	return stages, err
}

func (c *cloud) encryptionProblems(removed ...string) string {
	problems, err := c.encryptionAdmin(removed...).findProblems(c.t.Context())
	require.NoError(c.t, err)
	return fmt.Sprint(problems)
}

func TestEncryption_EnableAndDisable(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, first := newCloud(t), &fakeEncrypter{}
		s, _ := c.encryptingHost(1, first)
		c.encryptingHost(2, &fakeEncrypter{})
		bucket := c.bucket(networkapi.Bucket)
		_, err := c.changeEncryption(EncryptionChange{})
		require.NoError(t, err)
		_, err = bucket.Get(t.Context(), networkapi.EncryptionKey)
		require.Error(t, err, "an earlier release could not read it")

		stages, err := c.changeEncryption(EncryptionChange{Enable: true})
		require.NoError(t, err)
		require.Equal(t, []string{"accepting", "sending", "on"}, stages)
		require.Equal(t, "[]", c.encryptionProblems())
		want := first.last()
		require.Len(t, want.Peers, 1)

		published, err := bucket.Get(t.Context(), "tunnel.n1")
		require.NoError(t, err)
		require.NotContains(t, string(published.Value), base64.StdEncoding.EncodeToString(want.PrivateKey[:]))
		require.NoError(t, s.Converge(t.Context(), true))
		again, err := bucket.Get(t.Context(), "tunnel.n1")
		require.NoError(t, err)
		require.Equal(t, published.Rev, again.Rev, "an idle node does not write")

		require.NoError(t, bucket.Delete(t.Context(), networkapi.EncryptionKey))
		require.NoError(t, s.Converge(t.Context(), false))
		require.Equal(t, netdriver.EncryptionOn, first.last().Stage)
		require.Contains(t, c.encryptionProblems(), "has lost its setting")
		joined := &fakeEncrypter{}
		c.encryptingHost(3, joined)
		require.Equal(t, netdriver.EncryptionOn, joined.last().Stage, "a new node follows the others")

		stages, err = c.changeEncryption(EncryptionChange{})
		require.NoError(t, err)
		require.Equal(t, []string{"sending", "accepting", "off"}, stages)
		require.Zero(t, first.last())
		require.NoDirExists(t, s.deps.Tunnels.dir)
		require.Equal(t, "[]", c.encryptionProblems())
	})
}

func TestEncryption_FaultyNodeStopsTheChange(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		c.encryptingHost(1, &fakeEncrypter{})
		c.encryptingHost(2, &fakeEncrypter{fault: errors.New("no TUN device")})
		stages, err := c.changeEncryption(EncryptionChange{Enable: true})
		require.ErrorContains(t, err, "node n2 has a fault: no TUN device")
		require.Equal(t, []string{"accepting"}, stages)
		require.Contains(t, c.encryptionProblems(), "accepts plain traffic")

		stages, err = c.changeEncryption(EncryptionChange{})
		require.NoError(t, err)
		require.Equal(t, []string{"off"}, stages)
	})
}

func TestEncryption_NodeDownThenRemoved(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, first, late := newCloud(t), &fakeEncrypter{}, &fakeEncrypter{}
		s, _ := c.encryptingHost(1, first)
		_, stop := c.encryptingHost(2, &fakeEncrypter{})
		stop()
		_, err := c.changeEncryption(EncryptionChange{Enable: true})
		require.ErrorContains(t, err, "node n2 is down")
		_, err = c.changeEncryption(EncryptionChange{Enable: true, Force: true})
		require.NoError(t, err)
		require.Contains(t, c.encryptionProblems(), `is down, and was last in the stage "off"`)

		_, stop = c.encryptingHost(2, late)
		require.Equal(t, netdriver.EncryptionOn, late.last().Stage)
		stop()
		require.Contains(t, c.encryptionProblems("n2"), "its key is still trusted")
		require.NoError(t, s.Converge(t.Context(), false))
		require.Len(t, first.last().Peers, 1)
		require.NoError(t, RevokeTunnelKey(t.Context(), c.bucket(networkapi.Bucket), "n2"))
		require.NoError(t, s.Converge(t.Context(), false))
		require.Empty(t, first.last().Peers)
		require.Equal(t, "[]", c.encryptionProblems("n2"))
	})
}

func TestEncryption_UnprotectedNodesAreIsolated(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		_, err := c.changeEncryption(EncryptionChange{Enable: true})
		require.ErrorContains(t, err, "nothing to encrypt")
		c.encryptingHost(1, &fakeEncrypter{})
		_, err = c.changeEncryption(EncryptionChange{Enable: true})
		require.NoError(t, err)

		broken := &fakeEncrypter{fault: netdriver.ErrUnprotected}
		s, _ := c.encryptingHost(2, broken)
		fake := s.deps.Driver.(namedDriver).Driver.(*fakeDriver)
		isolated := func() bool {
			fake.mu.Lock()
			defer fake.mu.Unlock()
			return fake.host.Isolated
		}
		passes := len(fake.asked())
		require.NoError(t, s.Converge(t.Context(), false))
		require.Greater(t, len(fake.asked()), passes, "rules are still applied")
		require.True(t, isolated())
		require.Contains(t, c.encryptionProblems(), netdriver.ErrUnprotected.Error())
		broken.mu.Lock()
		broken.fault = nil
		broken.mu.Unlock()
		testkit.Eventually(t, time.Minute, func() (bool, string) { return !isolated(), "still isolated" })

		useOVN := func(deps *Deps) { deps.Driver = namedDriver{deps.Driver, "ovn"} }
		driver, s, _ := c.hostWith("n3", 3, useOVN, netdriver.CapForwarding)
		require.ErrorContains(t, s.Converge(t.Context(), false), `"ovn" does not support`)
		require.Empty(t, driver.asked())
		_, err = c.changeEncryption(EncryptionChange{Enable: true, Force: true})
		require.ErrorContains(t, err, `node n3 has network.driver "ovn"`)
	})
}

func TestEncryption_MissedRevocation(t *testing.T) {
	own := netip.MustParseAddr("10.0.0.1")
	setting := networkapi.Encryption{Stage: "on"}
	snap := &Snapshot{entries: map[string]located{networkapi.EncryptionKey: {record: setting}}}
	snap.entries["tunnel.n2"] = located{record: networkapi.Tunnel{Underlay: own.Next(), PublicKey: "key"}, lost: true}
	require.Empty(t, snap.tunnelPeers("n1", own))

	snap.entries[networkapi.EncryptionKey] = located{record: setting, lost: true}
	require.Len(t, snap.tunnelPeers("n1", own), 1, "traffic survives the loss of the whole bucket")
}

func TestTunnels_Restore(t *testing.T) {
	dir, before := t.TempDir(), &fakeEncrypter{}
	restore := func() netdriver.Encryption {
		e := &fakeEncrypter{}
		_, err := newTestTunnels(e, dir).Restore()
		require.NoError(t, err)
		return e.last()
	}
	require.Zero(t, restore())
	peers := tunnelPeers{netip.MustParseAddr("10.0.0.2"): base64.StdEncoding.EncodeToString(make([]byte, 32))}
	_, err := newTestTunnels(before, dir).set(netdriver.EncryptionSending, peers)
	require.NoError(t, err)
	require.Len(t, before.last().Peers, 1)
	require.Equal(t, before.last(), restore())

	require.NoError(t, os.Remove(filepath.Join(dir, tunnelStateFile)))
	require.Equal(t, netdriver.EncryptionOn, restore().Stage)

	for _, name := range []string{tunnelStateFile, tunnelKeyFile} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("damaged"), 0o600))
	}
	require.Equal(t, netdriver.Encryption{Stage: netdriver.EncryptionOn}, restore())
}

func TestKeyRevocations_RetriedUntilApplied(t *testing.T) {
	bucket := newCloud(t).bucket(networkapi.Bucket)
	var pending KeyRevocations
	survives := func(ctx context.Context) bool {
		_, err := bucket.Put(t.Context(), "tunnel.edge", []byte("{}"))
		require.NoError(t, err)
		require.Equal(t, ctx.Err() != nil, pending.Apply(ctx, bucket) != nil)
		_, err = bucket.Get(t.Context(), "tunnel.edge")
		return err == nil
	}
	pending.Add("edge")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.True(t, survives(ended))
	require.False(t, survives(t.Context()))
	require.True(t, survives(t.Context()), "a host with a new certificate keeps its key")
}

func TestEncryption_IsolationWithoutTheStore(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, encrypter := newCloud(t), &fakeEncrypter{}
		s, _ := c.encryptingHost(1, encrypter)
		_, err := c.changeEncryption(EncryptionChange{Enable: true})
		require.NoError(t, err)
		fake := s.deps.Driver.(namedDriver).Driver.(*fakeDriver)
		c.wire.setCut(t, true)
		for _, fault := range []error{netdriver.ErrUnprotected, nil} {
			encrypter.mu.Lock()
			encrypter.fault = fault
			encrypter.mu.Unlock()
			testkit.Eventually(t, 30*time.Second, func() (bool, string) {
				fake.mu.Lock()
				defer fake.mu.Unlock()
				return fake.host.Isolated == (fault != nil), fmt.Sprint("unchanged with the fault ", fault)
			})
		}
		c.wire.setCut(t, false)
	})
}
