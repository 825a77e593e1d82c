package image

import (
	"context"
	"io"
	"time"

	"github.com/mulgadc/spinifex/providers/container/images"
)

// The formats.
const (
	FormatRootFS = "rootfs"
	FormatDisk   = "disk"
)

// Info describes an image that has been written.
type Info struct {
	Format string
	// Architecture is that of its programs, as EC2 names it: x86_64, arm64 or i386; "" if unknown.
	Architecture string
	// Size is about the number of bytes that it takes unpacked.
	Size int64
	// Kernel and Init say whether it has a kernel in /boot and an /sbin/init. A disk is taken to have both.
	Kernel, Init bool
	// Description is the name that the distribution gives itself.
	Description string
}

// Options apply to Import and BuildDebian.
type Options struct {
	// TempDir has room for the unpacked image; "" is the system's.
	TempDir string
	// KeepDisk keeps a disk image whole, for virtual machines, in place of taking its root file system.
	KeepDisk bool
	// Progress may be nil. It is called by one goroutine at a time.
	Progress func(Progress)
}

// Progress is how far a step is, in bytes. Total is 0 when unknown; so is Done in steps that count nothing.
type Progress struct {
	Step        string
	Done, Total int64
}

func (o Options) report(p Progress) {
	if o.Progress != nil {
		o.Progress(p)
	}
}

// inStage returns Options whose progress names the stage of a longer job.
func (o Options) inStage(stage string) Options {
	outer := o
	o.Progress = func(p Progress) {
		p.Step = stage + ": " + p.Step
		outer.report(p)
	}
	return o
}

// progressPause is the least time between two reports of a step.
const progressPause = 200 * time.Millisecond

// metered returns a reader that reports its progress and ends with ctx.
func (o Options) metered(ctx context.Context, r io.Reader, step string, total int64) io.Reader {
	return &meter{r: images.Interruptible(ctx, r), o: o, at: Progress{Step: step, Total: total}}
}

type meter struct {
	r    io.Reader
	o    Options
	at   Progress
	last time.Time
}

func (m *meter) Read(p []byte) (int, error) {
	n, err := m.r.Read(p)
	if m.at.Done += int64(n); n > 0 && (m.at.Done == m.at.Total || time.Since(m.last) >= progressPause) {
		m.last = time.Now()
		m.o.report(m.at)
	}
	return n, err
}
