package image

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/providers/machine/loopfs"
)

// diskFormat is qemu's name of a disk image's format, "" for what is no disk.
func diskFormat(head []byte) string {
	for _, f := range []struct {
		name, magic string
		at          int
	}{
		{"qcow2", "QFI\xfb", 0}, {"vmdk", "KDMV", 0}, {"vhdx", "vhdxfile", 0}, {"vpc", "conectix", 0},
		{"vdi", "\x7f\x10\xda\xbe", 64}, {"raw", "\x55\xaa", 510},
	} {
		if hasMagic(head, f.at, f.magic) {
			return f.name
		}
	}
	if loopfs.Kind(bytes.NewReader(head)) != "" {
		return "raw"
	}
	return ""
}

// PackDisk writes a raw disk as an image.
func PackDisk(ctx context.Context, w io.Writer, path string) error {
	_, err := packDisk(ctx, w, path, Options{})
	return err
}

func packDisk(ctx context.Context, w io.Writer, path string, o Options) (Info, error) {
	disk, err := os.Open(path)
	if err != nil {
		return Info{}, err
	}
	defer func() { _ = disk.Close() }()
	size, err := disk.Seek(0, io.SeekEnd)
	if err != nil {
		return Info{}, err
	}
	return Info{Format: FormatDisk, Size: size, Kernel: true, Init: true}, compress(w, func(w io.Writer) error {
		_, err := io.Copy(w, o.metered(ctx, io.NewSectionReader(disk, 0, size), "packing the disk", size))
		return err
	})
}

// importDisk may write beside path.
func importDisk(ctx context.Context, path, format string, w io.Writer, o Options) (Info, error) {
	if format != "raw" {
		o.report(Progress{Step: "converting from " + format})
		if err := convert(ctx, path, format, path+".raw"); err != nil {
			return Info{}, err
		}
		path += ".raw"
	}
	if o.KeepDisk {
		return packDisk(ctx, w, path, o)
	}
	if os.Geteuid() != 0 {
		return Info{}, errors.New("extracting the root file system of a disk image needs root")
	}
	root, err := rootPartition(ctx, path)
	if err != nil {
		return Info{}, err
	}
	defer root.Close()
	// Its fstab names partitions that the image will not have.
	return importTree(ctx, root.Path(), map[string]string{"etc/fstab": ""}, w, o)
}

// convert refuses an image that refers to other files, which qemu-img would read from this host.
func convert(ctx context.Context, path, format, raw string) error {
	text, err := output(ctx, "qemu-img", "qemu-utils", "info", "--output=json", "-f", format, path)
	if err != nil {
		return err
	}
	var info struct {
		Backing  string `json:"backing-filename"`
		Specific struct {
			Data struct {
				File    string `json:"data-file"`
				Extents []struct{ Filename string }
			}
		} `json:"format-specific"`
	}
	if err := json.Unmarshal(text, &info); err != nil {
		return fmt.Errorf("qemu-img info: %w", err)
	}
	other := cmp.Or(info.Backing, info.Specific.Data.File)
	for _, extent := range info.Specific.Data.Extents {
		if extent.Filename != path {
			other = extent.Filename
		}
	}
	if other != "" {
		return fmt.Errorf("the disk image refers to the file %q: make it self-contained with qemu-img convert", other)
	}
	_, err = output(ctx, "qemu-img", "qemu-utils", "convert", "-f", format, "-O", "raw", path, raw)
	return err
}

// rootPartition mounts the first file system of a disk that has /etc and /sbin.
func rootPartition(ctx context.Context, disk string) (*loopfs.Mount, error) {
	// It fails for a disk without a partition table, which may be one file system.
	starts, reasons := output(ctx, "partx", "util-linux", "--noheadings", "--output", "START", "-", disk)
	for _, start := range append(strings.Fields(string(starts)), "0") {
		sector, err := strconv.ParseInt(start, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("partx: %w", err)
		}
		m, err := loopfs.OpenPartition(disk, sector*512)
		if err != nil {
			reasons = errors.Join(reasons, fmt.Errorf("at sector %d: %w", sector, err))
			continue
		}
		_, etc := os.Lstat(m.Path() + "/etc")
		if _, sbin := os.Lstat(m.Path() + "/sbin"); etc == nil && sbin == nil {
			return m, nil
		}
		m.Close()
	}
	return nil,
		errors.Join(errors.New("no partition has a root file system; LVM and encryption are not supported"), reasons)
}

// writeSparse writes a new file that has holes for runs of zeros.
func writeSparse(path string, r io.Reader) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	buffer := make([]byte, 64<<10)
	for at := int64(0); ; {
		n, err := r.Read(buffer)
		if bytes.Count(buffer[:n], []byte{0}) != n {
			if _, err := f.WriteAt(buffer[:n], at); err != nil {
				return err
			}
		}
		if at += int64(n); err == io.EOF {
			return f.Truncate(at)
		} else if err != nil {
			return err
		}
	}
}
