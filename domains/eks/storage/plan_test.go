package storage

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

func parse[T any](t *testing.T, format string, args ...any) (object T) {
	require.NoError(t, json.Unmarshal(fmt.Appendf(nil, format, args...), &object))
	return object
}

// use adds a volume with its claim, and a pod for it on each node.
func (v *view) use(t *testing.T, name string, nodes ...string) {
	v.sizes[name] = gib
	v.persistent[name] = parse[persistentVolume](t,
		`{"spec": {"claimRef": {"uid": %q}, "local": {"path": "/run/volumes/%[1]s/data"}}}`, name)
	v.claims = append(v.claims, parse[claim](t, `{"metadata": {"name": %q, "uid": %[1]q}, "spec": {"volumeName": %[1]q}}`, name))
	for _, node := range nodes {
		v.pods = append(v.pods, parse[pod](t,
			`{"spec": {"nodeName": %q, "volumes": [{"persistentVolumeClaim": {"claimName": %q}}]}}`, node, name))
	}
}

func TestMounts(t *testing.T) {
	v := view{persistent: map[string]persistentVolume{}, sizes: map[string]int64{}}
	v.use(t, "shared", "a", "b")
	v.use(t, "moved", "lost", "a")
	v.use(t, "idle")
	v.use(t, "not-restored", "a")
	v.lost = map[string]bool{"not-restored": true}
	v.use(t, "foreign", "a")
	delete(v.sizes, "foreign")
	v.use(t, "claimed-by-another", "a")
	v.claims[len(v.claims)-1].UID = "other"
	assert.Equal(t, Mounts{
		"a": {{Name: "moved", MountPoint: "/run/volumes/moved", Size: gib}},
		"b": {{Name: "shared", MountPoint: "/run/volumes/shared", Size: gib}},
	}, v.mounts(Mounts{"a": {{Name: "idle"}}, "b": {{Name: "moved"}, {Name: "shared"}}}))

	for i := range maxVolumes {
		v.use(t, fmt.Sprint("many-", i), "a")
	}
	full := v.mounts(Mounts{"a": {{Name: "moved"}}})
	assert.Len(t, full["a"], maxMounts)
	assert.Equal(t, "moved", full["a"][0].Name, "a volume in use must not make room")
	assert.Equal(t, full, v.mounts(full))
}

func TestAVolumeStaysWhileAnyPersistentVolumeWantsIt(t *testing.T) {
	of := func(name, volume, policy, phase string) persistentVolume {
		return parse[persistentVolume](t, `{"metadata": {"name": %q, "finalizers": [%q]}, "status": {"phase": %q},
			"spec": {"persistentVolumeReclaimPolicy": %q, "local": {"path": "/run/volumes/%s/data"}}}`, name, finalizer, phase, policy, volume)
	}
	old, alone := of("old", "moved", "Delete", "Released"), of("alone", "single", "Delete", "Released")
	v := view{
		persistent: byName([]persistentVolume{old, alone, of("new", "moved", "Retain", "Bound")}),
		sizes:      map[string]int64{"moved": gib, "single": gib, "unnamed": gib},
	}
	assert.Equal(t, []string{"single"}, v.disposable())

	server := httptest.NewServer(http.NotFoundHandler()) // the objects have gone meanwhile
	defer server.Close()
	var volumes deletions
	c := Controller{Client: kube.New(kube.Config{Server: server.URL}), Volumes: &volumes}
	for _, p := range []persistentVolume{old, alone} {
		p.DeletionTimestamp = time.Now()
		require.NoError(t, c.reclaim(t.Context(), v, p))
	}
	assert.Equal(t, []string{"single"}, volumes.names)
}

type deletions struct {
	Volumes
	names []string
}

func (d *deletions) DeleteVolume(_ context.Context, name string) error {
	d.names = append(d.names, name)
	return nil
}

func TestSizes(t *testing.T) {
	v := view{sizes: map[string]int64{"large": (maxClusterGiB - 10) * gib, "small": 3 * gib}}
	size := func(request, volume string) string {
		bytes, err := v.size(parse[claim](t, `{"spec": {"resources": {"requests": {"storage": %q}}}}`, request), volume)
		return fmt.Sprint(bytes/gib, err)
	}
	for request, want := range map[string]string{
		"1": "1 <nil>", "1025Mi": "2 <nil>", "3e9": "3 <nil>", "5G": "5 <nil>", "7Gi": "7 <nil>", "7.5Gi": "a cluster is limited to",
		"8Ei": "at most", "-1": "at most", "1GB": "at most", "": "at most",
	} {
		assert.Contains(t, size(request, "new"), want, request)
	}
	assert.Equal(t, "3 <nil>", size("1Gi", "small"))
	assert.Equal(t, "10 <nil>", size("10Gi", "small"))
}

func TestUnsupportedClaimsAreRefused(t *testing.T) {
	for _, spec := range []string{`"accessModes": ["ReadWriteMany"]`, `"volumeMode": "Block"`, `"dataSourceRef": {"name": "x"}`} {
		assert.Error(t, checkClaim(parse[claim](t, `{"spec": {%s}}`, spec), class{}), spec)
	}
	misspelled := class{Parameters: map[string]string{"encrypted": "yes"}}
	assert.ErrorContains(t, checkClaim(claim{}, misspelled), "encrypted=yes")
	assert.NoError(t, checkClaim(claim{}, class{Parameters: map[string]string{"type": "gp3", "fsType": "ext4"}}))
}
