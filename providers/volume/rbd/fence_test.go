package rbd

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	oldClient = "192.0.2.1:0/11"
	// newClient begins with oldClient, so that only an exact comparison tells them apart.
	newClient = "192.0.2.1:0/111"

	oldLock = `{"id":"auto 1","locker":"client.1","address":"` + oldClient + `"}`
	newLock = `{"id":"auto 2","locker":"client.2","address":"` + newClient + `"}`

	breakOldLock = "rbd lock rm a auto 1 client.1"
)

func withLocks(locks ...string) string {
	return `"lock ls"*) echo '[` + strings.Join(locks, ",") + `]'`
}

func withWatcher(address string) string {
	return `status*) echo '{"watchers":[{"address":"` + address + `"}]}'`
}

// changes returns the calls that are not queries.
func (p fakePool) changes() []string {
	return slices.DeleteFunc(p.calls(), func(call string) bool { return strings.HasSuffix(call, "--format json") })
}

func TestFence_BlocklistsAndBreaksOnlyTheClientsLock(t *testing.T) {
	p := newFakePool(t, withLocks(newLock, oldLock))
	require.NoError(t, p.Fence(t.Context(), "a", oldClient))
	assert.Equal(t, []string{"ceph osd blocklist add " + oldClient + " 315360000", breakOldLock}, p.changes())
}

func TestFence_KeepsTheLockIfBlocklistingFails(t *testing.T) {
	for _, status := range []string{"2", "110"} {
		p := newFakePool(t, withLocks(oldLock), `osd*) exit `+status)
		assert.Error(t, p.Fence(t.Context(), "a", oldClient))
		assert.NotContains(t, p.calls(), breakOldLock)
	}
}

func TestFence_ErrorsAfterBlocklisting(t *testing.T) {
	for script, want := range map[string]error{
		`"lock ls"*) exit 2`:   nil,
		`"lock ls"*) exit 110`: ErrUnavailable,
		`"lock rm"*) exit 2`:   nil,
		`"lock rm"*) exit 110`: ErrUnavailable,
		`"lock rm"*) echo "No space left on device" >&2; exit 28`: nil,
	} {
		p := newFakePool(t, script, withLocks(oldLock))
		assert.ErrorIs(t, p.Fence(t.Context(), "a", oldClient), want, script)
	}
}

func TestRetire_BlocklistsOnlyAClientThatWasKilled(t *testing.T) {
	const blocklist = "ceph osd blocklist add " + oldClient + " 3600"
	for name, c := range map[string]struct{ cases, want []string }{
		"clean exit":    {[]string{withWatcher(newClient), withLocks(newLock)}, []string{}},
		"deleted image": {[]string{`*) exit 2`}, []string{}},
		"watch left":    {[]string{withWatcher(oldClient), withLocks()}, []string{blocklist}},
		"lock left":     {[]string{withWatcher(newClient), withLocks(oldLock)}, []string{blocklist, breakOldLock}},
	} {
		p := newFakePool(t, c.cases...)
		require.NoError(t, p.Retire(t.Context(), "a", oldClient), name)
		assert.Equal(t, c.want, p.changes(), name)
	}
	assert.ErrorIs(t, newFakePool(t, `*) exit 110`).Retire(t.Context(), "a", oldClient), ErrUnavailable)
}
