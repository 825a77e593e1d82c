package functions

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/container/images"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	pullTimeout = time.Hour
	// maxImageBytes is AWS's limit for an unpacked image.
	maxImageBytes = 10 << 30
	// keepUnused is how long code and images stay on a node after their last use.
	keepUnused = 24 * time.Hour
)

// imageCache keeps the container images of functions and of configured runtimes.
type imageCache struct {
	dir      string
	blobs    objectstore.Store
	maxBytes int64
	pulls    jobs

	mu    sync.Mutex
	store *images.Store
	users map[string]int
	// runtimeKeys has the images of configured runtimes by reference. Each is resolved once in a process.
	runtimeKeys map[string]string
	// tooLarge has the recently refused images, so that not every invocation unpacks them again.
	tooLarge map[string]bool
}

func newImageCache(dir string, blobs objectstore.Store) *imageCache {
	return &imageCache{
		dir:         dir,
		blobs:       blobs,
		maxBytes:    maxImageBytes,
		users:       map[string]int{},
		runtimeKeys: map[string]string{},
		tooLarge:    map[string]bool{},
	}
}

// open creates the store at its first use.
func (c *imageCache) open() (store *images.Store, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.store == nil {
		c.store, err = images.Open(c.dir)
	}
	return c.store, err
}

func (c *imageCache) functionImage(
	ctx context.Context, launch *lambdaapi.Launch, user *runcContainer,
) (*program, *images.Image, error) {
	stored := launch.Image
	if stored == nil {
		return nil, nil, errors.New("the daemon sent no image")
	}
	blobs := c.blobs
	if stored.DataKey != nil {
		var err error
		if blobs, err = objectstore.Encrypting(blobs, stored.DataKey); err != nil {
			return nil, nil, err
		}
	}
	key, err := c.pull(ctx, images.Request{
		Tenant:     launch.Version.Account,
		Reference:  stored.Reference,
		Authorized: stored.Digest,
		Transport:  stored.Transport(blobs),
		MaxBytes:   c.maxBytes,
	})
	if err != nil {
		return nil, nil, err
	}
	return c.use(key, user)
}

// runtimeKey is empty until the image has been pulled.
func (c *imageCache) runtimeKey(reference string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.runtimeKeys[reference]
}

func (c *imageCache) runtimeImage(
	ctx context.Context, reference string, user *runcContainer,
) (*program, *images.Image, error) {
	key := c.runtimeKey(reference)
	if key == "" {
		// The operator has named the registry, so the outbound guard does not apply.
		request := images.Request{Tenant: "runtimes", Reference: reference, Transport: http.DefaultTransport}
		var err error
		if key, err = c.pull(ctx, request); err != nil {
			return nil, nil, err
		}
		c.mu.Lock()
		c.runtimeKeys[reference] = key
		c.mu.Unlock()
	}
	return c.use(key, user)
}

func (c *imageCache) pull(ctx context.Context, request images.Request) (key string, err error) {
	store, err := c.open()
	if err != nil {
		return "", err
	}
	name := request.Tenant + " " + request.Reference + " " + request.Authorized
	return shared(ctx, &c.pulls, name, pullTimeout, func(ctx context.Context) (string, error) {
		if c.isTooLarge(name) {
			return "", c.sizeFailure()
		}
		ctx, abort := context.WithCancelCause(ctx)
		defer abort(nil)
		go func() { abort(awaitLowSpace(ctx, c.dir)) }()
		key, err := store.PullFor(ctx, request)
		if errors.Is(err, images.ErrTooLarge) {
			c.rememberTooLarge(name)
			return "", c.sizeFailure()
		}
		if err != nil && ctx.Err() != nil {
			return "", context.Cause(ctx)
		}
		return key, err
	})
}

func (c *imageCache) sizeFailure() *Failure {
	message := fmt.Sprintf("The unpacked image exceeds the limit of %d bytes", c.maxBytes)
	return &Failure{Type: errorImageTooLarge, Message: message}
}

func (c *imageCache) isTooLarge(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tooLarge[name]
}

func (c *imageCache) rememberTooLarge(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tooLarge[name] = true
	time.AfterFunc(keepUnused, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.tooLarge, name)
	})
}

// awaitLowSpace returns an error once a pull is about to fill the disk.
func awaitLowSpace(ctx context.Context, dir string) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(500 * time.Millisecond):
		}
		if err := checkFreeSpace(dir); err != nil {
			return err
		}
	}
}

// use keeps a pulled image until user is removed.
func (c *imageCache) use(key string, user *runcContainer) (*program, *images.Image, error) {
	c.mu.Lock()
	c.users[key]++
	store := c.store
	c.mu.Unlock()
	user.onRemove(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.users[key]--; c.users[key] == 0 {
			delete(c.users, key)
		}
	})
	image, err := store.Get(key)
	if err != nil {
		return nil, nil, err
	}
	p := &program{key: key}
	p.env = append(p.env, "LAMBDA_TASK_ROOT="+taskDir, "LAMBDA_RUNTIME_DIR=/var/runtime", "TZ=:UTC")
	p.env = append(p.env, image.Config.Env...)
	for _, layer := range image.Layers {
		p.root = append(p.root, filepath.Join(store.LayerDir(), layer))
	}
	return p, image, nil
}

func (c *imageCache) inUse() map[string]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := map[string]bool{}
	for key := range c.users {
		keys[key] = true
	}
	for _, key := range c.runtimeKeys {
		keys[key] = true
	}
	return keys
}

func (c *imageCache) findGarbage(before time.Time) (found []machinesapi.Garbage, _ error) {
	if _, err := os.Stat(c.dir); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	store, err := c.open()
	if err != nil {
		return nil, err
	}
	paths, err := store.Unused(before, c.inUse())
	for _, path := range paths {
		found = append(found, machinesapi.Garbage{
			Kind: "container image", ID: filepath.Base(path), Reason: "no function uses it",
			Remove: func(ctx context.Context) error { return store.Prune(ctx, before, c.inUse()) },
		})
	}
	return found, err
}
