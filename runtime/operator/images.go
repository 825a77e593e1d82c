package operator

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/machine/image"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/runtime/blobadmin"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

const (
	// defaultRootSize is the size of an image's root volumes in GiB, unless its content needs more.
	defaultRootSize = 8
	// catalogTimeout bounds each read or change of the image catalog.
	catalogTimeout = 30 * time.Second
)

// Types that the image commands use.
type (
	// Image is an entry of the image catalog.
	Image = ec2.CatalogEntry
	// ImageProgress is the progress of one step of AddImage.
	ImageProgress = image.Progress
	// Debian describes an image to build.
	Debian = image.Debian
)

// ImageRequest describes an image to add. A RootSize of 0 and an empty Description are derived from the content.
type ImageRequest struct {
	ec2.NewImage
	// Source is a file, a directory or an OCI reference. It is ignored if Debian is set.
	Source string
	Debian *Debian
	// AnyDriver lets a root file system without a kernel also boot as a virtual machine, on the host's kernel.
	AnyDriver bool
	// Options must have a Progress.
	image.Options
}

// withCatalog calls do with the cloud's image catalog.
func withCatalog[T any](ctx context.Context, cfg *config.Config, conn *messaging.Conn,
	do func(context.Context, *ec2.Catalog) (T, error)) (result T, err error) {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return result, err
	}
	catalog := ec2.NewCatalog(kvstore.Open(conn.JetStream(), ec2api.Bucket, kvstore.WithSize(size)))
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	wg.Go(func() { _ = catalog.Run(ctx) }) // it returns only the cause of ctx
	return do(ctx, catalog)
}

// ListImages returns the images of all accounts.
func ListImages(ctx context.Context, cfg *config.Config, conn *messaging.Conn) ([]Image, error) {
	return withCatalog(ctx, cfg, conn, func(ctx context.Context, c *ec2.Catalog) ([]Image, error) {
		return c.List(ctx)
	})
}

// RemoveImage deregisters an image. The sweep deletes its content once no volume or snapshot needs it.
func RemoveImage(ctx context.Context, cfg *config.Config, conn *messaging.Conn, id string) (*Image, error) {
	return withCatalog(ctx, cfg, conn, func(ctx context.Context, c *ec2.Catalog) (*Image, error) {
		return c.Remove(ctx, id)
	})
}

// AddImage packs, uploads and registers an image. It reads and validates the whole source before it uploads anything,
// and registers the image with a single write. If the command is killed, the sweep finds the orphaned blob.
func AddImage(ctx context.Context, cfg *config.Config, conn *messaging.Conn, r ImageRequest) (*Image, error) {
	// Validate the request before the slow steps.
	draft := r.NewImage
	draft.RootSize = cmp.Or(draft.RootSize, defaultRootSize)
	_, err := withCatalog(ctx, cfg, conn, func(ctx context.Context, c *ec2.Catalog) (*Image, error) {
		return nil, c.Check(ctx, draft)
	})
	if err != nil {
		return nil, err
	}
	blobs, err := blobadmin.OpenBlobs(ctx, cfg, conn)
	if err != nil {
		return nil, err
	}
	defer blobs.Close()
	content, err := r.upload(ctx, blobs)
	if err != nil {
		return nil, err
	}
	// After an error the blob is left to the sweep: even a duplicate name may be that of this very write.
	return withCatalog(ctx, cfg, conn, func(ctx context.Context, c *ec2.Catalog) (*Image, error) {
		return c.Add(ctx, r.NewImage, content)
	})
}

// upload stores the image's content and derives the request's remaining fields from it.
func (r *ImageRequest) upload(ctx context.Context, blobs objectstore.Store) (content ec2api.ImageContent, err error) {
	file, err := os.CreateTemp(r.TempDir, "spinifex-image-")
	if err != nil {
		return content, err
	}
	defer file.Close()
	// Unlink the file now, so that it disappears even if the process is killed.
	if err := os.Remove(file.Name()); err != nil {
		return content, err
	}
	var info image.Info
	digest := sha256.New()
	w := io.MultiWriter(file, digest)
	if r.Debian != nil {
		info, err = image.BuildDebian(ctx, w, *r.Debian, r.Options)
	} else {
		info, err = image.Import(ctx, r.Source, w, r.Options)
	}
	if err != nil {
		return content, err
	}
	if err := r.applyImageInfo(info); err != nil {
		return content, err
	}
	content = ec2api.ImageContent{
		Blob:         objectstore.NewKey(machinesapi.ImageBlobs),
		Format:       info.Format,
		Digest:       fmt.Sprintf("sha256:%x", digest.Sum(nil)),
		Architecture: cmp.Or(info.Architecture, hostArchitecture()),
	}
	content.Size, err = file.Seek(0, io.SeekCurrent)
	if err != nil {
		return content, err
	}
	counter := &progressWriter{report: r.Progress, state: ImageProgress{Step: "uploading", Total: content.Size}}
	body := io.TeeReader(io.NewSectionReader(file, 0, content.Size), counter)
	if _, err := blobs.Put(ctx, content.Blob, body, content.Size); err != nil {
		return content, fmt.Errorf("upload the image: %w", err)
	}
	return content, nil
}

// applyImageInfo checks that the image can boot and fits its root volume, and sets the driver and the defaults.
func (r *ImageRequest) applyImageInfo(info image.Info) error {
	if !info.Init {
		return fmt.Errorf("%s has no /sbin/init, so its instances could not boot: add an init system such as systemd",
			r.Source)
	}
	if info.Format == image.FormatDisk {
		r.Driver = "qemu"
	} else if !info.Kernel && !r.AnyDriver {
		r.Driver = "container"
	}
	minBytes := info.Size
	if info.Format == image.FormatRootFS { // a virtual machine's disk also needs room for file system overhead
		minBytes += minBytes / 4
	}
	const gib = 1 << 30
	minGiB := int32((minBytes + gib - 1) / gib)
	r.RootSize = cmp.Or(r.RootSize, max(minGiB, defaultRootSize))
	if r.RootSize < minGiB {
		return fmt.Errorf("a root volume of %d GiB is too small: the image needs %d GiB", r.RootSize, minGiB)
	}
	r.Description = cmp.Or(r.Description, fmt.Sprintf("%.255s", info.Description))
	return nil
}

func hostArchitecture() string {
	if runtime.GOARCH == "amd64" {
		return "x86_64"
	}
	return runtime.GOARCH
}

// progressWriter reports the number of bytes written to it.
type progressWriter struct {
	report func(ImageProgress)
	state  ImageProgress
}

func (w *progressWriter) Write(p []byte) (int, error) {
	w.state.Done += int64(len(p))
	w.report(w.state)
	return len(p), nil
}
