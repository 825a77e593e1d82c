package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// settleTime lets the server drop its caches of blocks and the consumers of scans.
	settleTime = 15 * time.Second
	// A cost is the median of some samples, each the mean of many lists.
	samples        = 21
	listsPerSample = 100
	// samplePause spreads the samples, so that one slow moment of the host does not affect most of them.
	samplePause = 100 * time.Millisecond
)

// cost is the measurement of one list.
type cost struct {
	processor time.Duration
	requests  float64
}

// measureLists measures three kinds of list. The first list of a process has to read past the markers, so it has a
// goal only when there are none.
func (b *benchmark) measureLists(ctx context.Context, markers string, none bool) error {
	const first = "first of a process"
	// Before the lists that are measured, this process has to read each change once.
	if err := list(ctx, b.bucket); err != nil {
		return err
	}
	if err := sleep(ctx, settleTime); err != nil {
		return err
	}
	if b.baseline == nil {
		b.baseline = map[string]cost{}
	}
	for _, kind := range []struct {
		name    string
		prepare func() (*kvstore.Bucket, error)
	}{
		{"unchanged", func() (*kvstore.Bucket, error) { return b.bucket, nil }},
		{"after one change", func() (*kvstore.Bucket, error) {
			_, err := b.bucket.Put(ctx, prefix+"live-000000", make([]byte, valueBytes))
			return b.bucket, err
		}},
		{first, func() (*kvstore.Bucket, error) {
			fresh := kvstore.Open(b.js, b.bucket.Name())
			_, err := fresh.KV(ctx)
			return fresh, err
		}},
	} {
		slow := kind.name == first && !none
		count := samples
		each := listsPerSample
		if slow {
			count, each = 1, 1
		}
		c, err := b.measure(ctx, count, each, kind.prepare)
		if err != nil {
			return fmt.Errorf("list %s, markers: %s: %w", kind.name, markers, err)
		}
		base, known := b.baseline[kind.name]
		if !known {
			b.baseline[kind.name], base = c, c
		}
		ratio := float64(c.processor) / float64(base.processor)
		b.report.Rows = append(b.report.Rows, []string{
			markers, kind.name, c.processor.Round(time.Microsecond).String(), fmt.Sprintf("%.1f", c.requests),
			fmt.Sprintf("%.2f", ratio),
		})
		b.report.Time(fmt.Sprintf("CPU for a list, %s (markers: %s)", kind.name, markers), c.processor)
		if known && !slow {
			what := fmt.Sprintf("list, %s (markers: %s), of one before any delete", kind.name, markers)
			b.goal(what, ratio, mostListCost)
		}
	}
	return nil
}

func (b *benchmark) measure(
	ctx context.Context, count, each int, prepare func() (*kvstore.Bucket, error),
) (cost, error) {
	var times []time.Duration
	var requests uint64
	for range count {
		if err := sleep(ctx, samplePause); err != nil {
			return cost{}, err
		}
		var total time.Duration
		for range each {
			bucket, err := prepare()
			if err != nil {
				return cost{}, err
			}
			sent, began := b.js.Conn().Stats().OutMsgs, processorTime()
			if err := list(ctx, bucket); err != nil {
				return cost{}, err
			}
			total += processorTime() - began
			requests += b.js.Conn().Stats().OutMsgs - sent
		}
		times = append(times, total/time.Duration(each))
	}
	slices.Sort(times)
	return cost{processor: times[count/2], requests: float64(requests) / float64(count*each)}, nil
}

func list(ctx context.Context, b *kvstore.Bucket) error {
	found := 0
	for _, err := range b.List(ctx, prefix) {
		if err != nil {
			return err
		}
		found++
	}
	if found != listedKeys {
		return fmt.Errorf("%d keys listed, want %d", found, listedKeys)
	}
	return nil
}

// processorTime is what this process has used so far.
func processorTime() time.Duration {
	var r syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r) // fails only for bad arguments
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// usage is in bytes.
type usage struct{ heap, disk float64 }

func measureUsage(dir string) (usage, error) {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	u := usage{heap: float64(stats.HeapAlloc)}
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // the server has just removed it
			return nil
		}
		if err == nil && info.Mode().IsRegular() {
			u.disk += float64(info.Size())
		}
		return err
	})
	return u, err
}

func (u usage) row(after string) []string {
	return []string{after, fmt.Sprintf("%.2f MiB", u.heap/(1<<20)), fmt.Sprintf("%.2f MiB", u.disk/(1<<20))}
}
