package storage

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// Limits of a cluster, a volume and a node.
const (
	maxVolumes    = 500
	maxClusterGiB = 50 << 10
	maxVolumeGiB  = 16<<10 - 1 // the largest file on ext4
	maxMounts     = 64
)

// Mounts are the volumes of nodes, by their names in Kubernetes.
type Mounts = map[string][]machinesapi.VolumeMount

// view is what one pass knows.
type view struct {
	claims     []claim
	pods       []pod                            // that have a node and have not ended
	persistent map[string]persistentVolume      // by name
	sizes      map[string]int64                 // of the cluster's volumes, by name
	keys       map[string]machinesapi.VolumeKey // of those that are encrypted
	lost       map[string]bool                  // volumes that a restore of the cloud has left without data
}

// bound returns the name of the cluster's volume that a claim has, "" for none.
func (v view) bound(c claim) string {
	if p := v.persistent[c.Spec.VolumeName]; p.Spec.ClaimRef.UID == c.UID && v.sizes[p.volume()] > 0 {
		return p.volume()
	}
	return ""
}

// disposable returns the volumes that have a PersistentVolume, and none with another policy than Delete.
func (v view) disposable() []string {
	kept := map[string]bool{}
	for _, p := range v.persistent {
		kept[p.volume()] = kept[p.volume()] || p.Spec.PersistentVolumeReclaimPolicy != "Delete"
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(kept)), func(name string) bool { return kept[name] || v.sizes[name] == 0 })
}

// keptByAnother reports whether a second PersistentVolume still wants p's volume, as when data moves between namespaces.
func (v view) keptByAnother(p persistentVolume) bool {
	for _, other := range v.persistent {
		if other.Name != p.Name && other.volume() == p.volume() && !other.unwanted() {
			return true
		}
	}
	return false
}

// mounts gives each volume to one of the nodes in now that has a pod for it. It stays where it is while it is needed
// there.
func (v view) mounts(now Mounts) Mounts {
	volumes, users := map[string]string{}, map[string][]string{}
	for _, c := range v.claims {
		volumes[c.Key()] = v.bound(c)
	}
	for _, p := range v.pods {
		for _, key := range p.claims() {
			if _, known := now[p.Spec.NodeName]; known && volumes[key] != "" && !v.lost[volumes[key]] {
				users[volumes[key]] = append(users[volumes[key]], p.Spec.NodeName)
			}
		}
	}
	next := Mounts{}
	give := func(node, name string) {
		if slices.Contains(users[name], node) && len(next[node]) < maxMounts {
			mount := machinesapi.VolumeMount{Name: name, MountPoint: path.Join(worker.VolumesDir, name), Size: v.sizes[name]}
			mount.Encrypted = !v.keys[name].IsZero()
			next[node] = append(next[node], mount)
			delete(users, name)
		}
	}
	for node, mounts := range now {
		for _, m := range mounts {
			give(node, m.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		give(users[name][0], name)
	}
	return next
}

// size returns the bytes that a claim's volume is to have, in whole GiB and never fewer than it has.
func (v view) size(c claim, volume string) (int64, error) {
	bytes, err := kube.ParseQuantity(c.Spec.Resources.Requests.Storage)
	if err != nil || bytes > maxVolumeGiB*gib {
		return 0, fmt.Errorf("size %.40q: must be at most %dGi", c.Spec.Resources.Requests.Storage, maxVolumeGiB)
	}
	size := max(gib, int64(math.Ceil(bytes/gib))*gib, v.sizes[volume])
	total := size - v.sizes[volume]
	for _, other := range v.sizes {
		total += other
	}
	if total > maxClusterGiB*gib || v.sizes[volume] == 0 && len(v.sizes) >= maxVolumes {
		return 0, fmt.Errorf("a cluster is limited to %d volumes and %dGi in total", maxVolumes, maxClusterGiB)
	}
	return size, nil
}

// checkClaim refuses what a volume would silently lack.
func checkClaim(c claim, of class) error {
	switch {
	case slices.ContainsFunc(c.Spec.AccessModes, func(mode string) bool { return !strings.HasPrefix(mode, "ReadWriteOnce") }):
		return errors.New("only the access modes ReadWriteOnce and ReadWriteOncePod are supported")
	case c.Spec.VolumeMode == "Block":
		return errors.New("only the volume mode Filesystem is supported")
	case c.Spec.Selector != nil || c.Spec.DataSourceRef != nil || len(of.MountOptions) > 0:
		return errors.New("selectors, data sources and mount options are not supported")
	}
	for _, key := range slices.Sorted(maps.Keys(of.Parameters)) {
		if strings.EqualFold(key, "kmsKeyId") {
			continue
		}
		switch strings.ToLower(key) + "=" + of.Parameters[key] {
		case "type=gp2", "type=gp3", "fstype=ext4", "csi.storage.k8s.io/fstype=ext4":
		case "encrypted=true", "encrypted=false":
		default:
			return fmt.Errorf("the parameter %.80s=%.80s is not supported: "+
				"use type gp2 or gp3, fsType ext4, encrypted true or false, and kmsKeyId",
				key, of.Parameters[key])
		}
	}
	return nil
}
