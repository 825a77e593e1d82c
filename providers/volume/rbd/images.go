package rbd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/providers/volume"
)

// features include the object map, with which snapshots, deletions and the search for data skip unallocated objects.
const features = "layering,exclusive-lock,object-map,fast-diff"

// Create creates an image of zeros, and lets fill write to it. The data is durable when Create returns. After an error
// the image may exist.
func (p *Pool) Create(ctx context.Context, image string, size int64, fill func(volume.Target) error) error {
	if p.opts.Full(ctx) {
		return ErrFull
	}
	ctx, cancel := p.whileNotFull(ctx)
	defer cancel()
	err := p.call(ctx, "rbd", "create", "--size", fmt.Sprint(size, "B"), "--object-size", "4M",
		"--image-feature", features, image)
	if err != nil {
		return err
	}
	t, err := p.newTool(ctx, "rbd", "import-diff", "--no-progress", "-", image)
	if err != nil {
		return err
	}
	stdin, err := t.StdinPipe()
	if err := errors.Join(err, t.start(ctx)); err != nil {
		return err
	}
	diff := newDiffWriter(stdin)
	fillErr := fill(volume.Target{Disk: diff, Size: size})
	if fillErr == nil {
		diff.end()
	}
	_ = stdin.Close() // the tool's status tells whether it has read everything
	err = t.wait(ctx)
	if fillErr != nil && !diff.failed() {
		return fillErr
	}
	return errors.Join(err, diff.err)
}

// Read calls use with the content of "image@snapshot", or of an image that is not attached.
func (p *Pool) Read(ctx context.Context, name string, use func(volume.Source) error) error {
	var info struct{ Size int64 }
	if err := p.query(ctx, &info, "info", name); err != nil {
		return err
	}
	var extents []struct{ Offset, Length int64 }
	if err := p.query(ctx, &extents, "diff", "--whole-object", name); err != nil {
		return err
	}
	source := volume.Source{Size: info.Size}
	for _, e := range extents {
		for at := e.Offset - e.Offset%volume.ChunkSize; at < e.Offset+e.Length; at += volume.ChunkSize {
			if n := len(source.Chunks); n == 0 || source.Chunks[n-1] != at {
				source.Chunks = append(source.Chunks, at)
			}
		}
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t, err := p.newTool(ctx, "rbd", "export-diff", "--no-progress", "--whole-object", name, "-")
	if err != nil {
		return err
	}
	stdout, err := t.StdoutPipe()
	if err := errors.Join(err, t.start(ctx)); err != nil {
		return err
	}
	diff := newDiffReader(stdout)
	source.Disk = diff
	useErr := use(source)
	if useErr == nil {
		useErr = diff.finish()
	}
	_ = stdout.Close() // stops a tool that has more to write
	err = t.wait(ctx)
	if useErr != nil && (err == nil || !errors.Is(useErr, errTruncated)) {
		return useErr
	}
	return err
}

// Remove deletes an image with its snapshots, or only "image@snapshot". One that is gone is no error.
func (p *Pool) Remove(ctx context.Context, name string) error {
	if strings.Contains(name, "@") {
		// Not cancelled: a tool that is killed may leave the image locked.
		return ignoreMissing(p.call(context.WithoutCancel(ctx), "rbd", "snap", "rm", "--no-progress", name))
	}
	remove := func() error {
		_, err := p.output(ctx, "rbd", "rm", "--no-progress", name)
		return err
	}
	// Only "rm" is sure to work in a full pool, so it comes first.
	if err := remove(); err == nil || errors.Is(err, ErrNotFound) {
		return nil
	}
	if _, err := p.output(ctx, "rbd", "snap", "purge", "--no-progress", name); err != nil {
		return ignoreMissing(err)
	}
	return ignoreMissing(remove())
}

// Snapshot creates "image@snapshot". If the image is attached, its client flushes its writes first.
func (p *Pool) Snapshot(ctx context.Context, name string) error {
	if p.opts.Full(ctx) {
		return ErrFull
	}
	ctx, cancel := p.whileNotFull(ctx)
	defer cancel()
	return p.call(ctx, "rbd", "snap", "create", "--no-progress", name)
}

// List returns the images whose names have a prefix, and their snapshots as "image@snapshot". It opens no other image.
func (p *Pool) List(ctx context.Context, prefix string) ([]string, error) {
	var images []string
	if err := p.query(ctx, &images, "ls"); err != nil {
		return nil, err
	}
	var names []string
	for _, image := range images {
		if !strings.HasPrefix(image, prefix) {
			continue
		}
		names = append(names, image)
		var snapshots []struct{ Name string }
		if err := ignoreMissing(p.query(ctx, &snapshots, "snap", "ls", image)); err != nil {
			return nil, err
		}
		for _, s := range snapshots {
			names = append(names, image+"@"+s.Name)
		}
	}
	return names, nil
}
