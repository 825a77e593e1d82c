package runc

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/mulgadc/spinifex/providers/machine/sandbox"
)

const (
	// LowIDs is how many user and group IDs, from 0 on, a user namespace has whatever its images.
	LowIDs = 1 << 16
	// MaxHighIDs bounds the further IDs of a user namespace. The kernel takes the whole mapping in one page.
	MaxHighIDs = 128
)

// HighIDs are user and group IDs of LowIDs and above, the most important first.
type HighIDs []int

func (h *HighIDs) add(ids ...int) {
	for _, id := range ids {
		if id >= LowIDs && id < sandbox.ReservedID && len(*h) < MaxHighIDs && !slices.Contains(*h, id) {
			*h = append(*h, id)
		}
	}
}

func (h *HighIDs) addNumbers(fields []string) {
	for _, field := range fields {
		if id, err := strconv.Atoi(field); err == nil {
			h.add(id)
		}
	}
}

// FindHighIDs returns the high IDs that containers need: users such as "100000:100000", and the users, groups and file
// owners of the images.
func (d *Driver) FindHighIDs(ctx context.Context, imageKeys, users []string) (HighIDs, error) {
	var ids HighIDs
	var layers []string
	for _, user := range users {
		ids.addNumbers(strings.Split(user, ":"))
	}
	for _, key := range imageKeys {
		image, err := d.images.Get(key)
		if err != nil {
			return nil, err
		}
		ids.addNumbers(strings.Split(image.Config.User, ":"))
		layers = append(layers, image.Layers...)
	}
	for _, layer := range slices.Backward(layers) {
		found, known := d.layerIDs.Load(layer)
		if !known {
			scanned, err := scanLayer(ctx, filepath.Join(d.images.LayerDir(), layer))
			if err != nil {
				return nil, err
			}
			found, _ = d.layerIDs.LoadOrStore(layer, scanned)
		}
		ids.add(found.(HighIDs)...)
	}
	return ids, nil
}

func scanLayer(ctx context.Context, dir string) (HighIDs, error) {
	files, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = files.Close() }()
	var ids HighIDs
	for _, name := range []string{"etc/passwd", "etc/group"} {
		if info, err := files.Stat(name); err == nil && info.Mode().IsRegular() { // a pipe would block
			for _, fields := range table(files, name) {
				ids.addNumbers(fields[2:4])
			}
		}
	}
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var st syscall.Stat_t
		if syscall.Lstat(path, &st) == nil { // a path may be too long for the host
			ids.add(int(st.Uid), int(st.Gid))
		}
		return ctx.Err()
	})
	return ids, err
}

// Mapping maps the low IDs and then the high ones to consecutive host IDs, at most LowIDs+MaxHighIDs.
func (h HighIDs) Mapping(firstHostID int) []syscall.SysProcIDMap {
	mapping := []syscall.SysProcIDMap{{HostID: firstHostID, Size: LowIDs}}
	for i, id := range slices.Sorted(slices.Values(h)) {
		mapping = append(mapping, syscall.SysProcIDMap{ContainerID: id, HostID: firstHostID + LowIDs + i, Size: 1})
	}
	return mapping
}
