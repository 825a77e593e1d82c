//go:build linux

package volumes

import (
	"crypto/rand"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/providers/machine/loopfs"
	"github.com/mulgadc/spinifex/providers/machine/machinetest"
	"github.com/mulgadc/spinifex/providers/volume/luks"
)

var out = flag.String("out", "", "directory to keep the result in; empty keeps nothing")

const (
	diskSize  = 512 << 20
	fileSize  = 128 << 20
	rounds    = 5
	roundTime = 400 * time.Millisecond
)

type workload struct {
	name        string
	size, depth int
	write, sync bool
}

// target is a file in a mounted volume, as a container has it.
type target struct {
	name string
	file *os.File
}

func BenchmarkEncryption(b *testing.B) {
	targets := []target{newLocalTarget(b, "plain")}
	r := &report.Report{
		Name:    "volumes",
		Columns: []string{"workload", "volume", "operations/s", "ratio to plain"},
		Setup: []string{
			fmt.Sprintf("Direct I/O at random offsets of a file of %d MiB in ext4, mounted as for a container. "+
				"Medians of %d alternating rounds of %v.", fileSize>>20, rounds, roundTime),
		},
	}
	for _, engine := range []luks.Engine{luks.DMCrypt, luks.StorageDaemon} {
		disk := machinetest.NewEncryptedDisk(b, engine, diskSize)
		if _, err := disk.Mapper.Engine(); err != nil {
			r.Setup = append(r.Setup, fmt.Sprintf("Not measured: %s, because %v.", engine, err))
			continue
		}
		targets = append(targets, newTarget(b, string(engine), disk.Open()))
	}
	require.Greater(b, len(targets), 1, r.Setup)

	compare(b, targets, func(w workload, i int, rates []float64) {
		r.Rate(w.name+", "+targets[i].name+", operations/s", rates[i])
		r.Rows = append(r.Rows, []string{w.name, targets[i].name, whole(rates[i]), ratio(rates[i], rates[0])})
	})
	require.NoError(b, r.Publish(*out))
}

// compare calls row for each workload and target, with the median rates of all targets.
func compare(b *testing.B, targets []target, row func(w workload, target int, rates []float64)) {
	for _, w := range []workload{
		{name: "write 1 MiB", size: 1 << 20, depth: 1, write: true},
		{name: "read 1 MiB", size: 1 << 20, depth: 1},
		{name: "read 4 KiB", size: 4 << 10, depth: 1},
		{name: "write 4 KiB, fdatasync", size: 4 << 10, depth: 1, write: true, sync: true},
		{name: "write 4 KiB, depth 16", size: 4 << 10, depth: 16, write: true},
	} {
		samples := make([][]float64, len(targets))
		for round := range rounds {
			for turn := range targets {
				i := (round + turn) % len(targets) // no target always follows the same one's background work
				samples[i] = append(samples[i], w.measure(b, targets[i].file))
			}
		}
		var rates []float64
		for _, values := range samples {
			rates = append(rates, median(values))
		}
		for i := range targets {
			row(w, i, rates)
		}
	}
}

func whole(rate float64) string { return fmt.Sprintf("%.0f", rate) }

func ratio(rate, base float64) string { return fmt.Sprintf("%.2f", rate/base) }

func newLocalTarget(b *testing.B, name string) target {
	file := filepath.Join(b.TempDir(), "plain")
	require.NoError(b, os.WriteFile(file, nil, 0o600))
	require.NoError(b, os.Truncate(file, diskSize))
	return newTarget(b, name, file)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func newTarget(b *testing.B, name, disk string) target {
	mount, err := loopfs.Open(b.Context(), disk, false)
	require.NoError(b, err)
	b.Cleanup(mount.Close)
	file, err := os.OpenFile(mount.Path()+"/file", os.O_CREATE|os.O_RDWR|unix.O_DIRECT, 0o600)
	require.NoError(b, err)
	b.Cleanup(func() { _ = file.Close() })
	buffer := alignedBuffer(b, 1<<20)
	for range fileSize / len(buffer) {
		_, err := file.Write(buffer)
		require.NoError(b, err)
	}
	require.NoError(b, file.Sync())
	return target{name: name, file: file}
}

func alignedBuffer(b *testing.B, size int) []byte {
	buffer, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	require.NoError(b, err)
	b.Cleanup(func() { _ = unix.Munmap(buffer) })
	rand.Read(buffer)
	return buffer
}

// measure returns the operations per second of one round.
func (w workload) measure(b *testing.B, file *os.File) float64 {
	var group errgroup.Group
	var count atomic.Int64
	began := time.Now()
	for range w.depth {
		buffer := alignedBuffer(b, w.size)
		group.Go(func() error {
			for time.Since(began) < roundTime {
				if err := w.once(file, buffer); err != nil {
					return err
				}
				count.Add(1)
			}
			return nil
		})
	}
	require.NoError(b, group.Wait())
	rate := float64(count.Load()) / time.Since(began).Seconds()
	require.NoError(b, file.Sync()) // cached writes must not slow the next round down
	return rate
}

func (w workload) once(file *os.File, buffer []byte) error {
	offset := int64(mathrand.IntN(fileSize/w.size) * w.size)
	if !w.write {
		_, err := file.ReadAt(buffer, offset)
		return err
	}
	if _, err := file.WriteAt(buffer, offset); err != nil || !w.sync {
		return err
	}
	return unix.Fdatasync(int(file.Fd()))
}
