package volumes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/mulgadc/spinifex/providers/volume"
	"github.com/mulgadc/spinifex/providers/volume/rbd"
	"github.com/mulgadc/spinifex/providers/volume/storagedaemon"
)

var errBlocked = errors.New("the client is blocklisted or dead")

// fakeCeph is the pool that all nodes share. It fails the test if two clients can write to one image.
type fakeCeph struct {
	t *testing.T

	mu sync.Mutex
	// content is by "image" and "image@snapshot".
	content   map[string][]byte
	clients   []*fakeClient
	blocklist map[string]bool
	fault     error
}

type fakeClient struct {
	node, name, image, address string
	opened, dead, inUse        bool
}

func newFakeCeph(t *testing.T) *fakeCeph {
	return &fakeCeph{t: t, content: map[string][]byte{}, blocklist: map[string]bool{}}
}

func (c *fakeCeph) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *fakeCeph) setFault(err error) { c.locked(func() { c.fault = err }) }

func (c *fakeCeph) names() (names []string) {
	c.locked(func() { names = slices.Sorted(maps.Keys(c.content)) })
	return names
}

func (c *fakeCeph) blocked() (list map[string]bool) {
	c.locked(func() { list = maps.Clone(c.blocklist) })
	return list
}

func (c *fakeCeph) canWrite(client *fakeClient) bool {
	return client.opened && !client.dead && !c.blocklist[client.address]
}

// swap replaces the first byte of the disk at a path, as a guest would.
func (c *fakeCeph) swap(path string, next byte) (previous byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.clients, func(client *fakeClient) bool { return client.address == path })
	if i < 0 || !c.canWrite(c.clients[i]) {
		return 0, errBlocked
	}
	data := c.content[c.clients[i].image]
	previous = data[0]
	data[0] = next
	return previous, nil
}

// fakePool is one node's access to the pool. A frozen node stops right before or after an operation.
type fakePool struct {
	*fakeCeph
	node string

	// These are protected by mu. The node freezes when stepsLeft falls to 0.
	stepsLeft int
	thawed    chan struct{}
}

// freezeAfter freezes the node at its nth step from now. 0 freezes it now.
func (p *fakePool) freezeAfter(n int) {
	p.locked(func() {
		p.stepsLeft = n
		p.thawed = make(chan struct{})
	})
}

func (p *fakePool) isFrozen() (frozen bool) {
	p.locked(func() { frozen = p.thawed != nil && p.stepsLeft == 0 })
	return frozen
}

func (p *fakePool) thaw() {
	p.locked(func() {
		if p.thawed != nil {
			close(p.thawed)
			p.thawed = nil
		}
	})
}

func (p *fakePool) step() {
	var thawed chan struct{}
	p.locked(func() {
		if p.stepsLeft = max(p.stepsLeft-1, 0); p.stepsLeft == 0 {
			thawed = p.thawed
		}
	})
	if thawed != nil {
		<-thawed
	}
}

// local is an operation that needs no Ceph.
func (p *fakePool) local(do func() error) (err error) {
	p.step()
	defer p.step()
	p.locked(func() { err = do() })
	return err
}

func (p *fakePool) remote(do func() error) error {
	return p.local(func() error {
		if errors.Is(p.fault, rbd.ErrUnavailable) {
			return p.fault
		}
		return do()
	})
}

func (p *fakePool) client(name string) *fakeClient {
	for _, client := range p.clients {
		if client.node == p.node && client.name == name {
			return client
		}
	}
	return &fakeClient{dead: true}
}

type memoryDisk []byte

func (d memoryDisk) WriteAt(data []byte, at int64) (int, error) { return copy(d[at:], data), nil }

func (p *fakePool) Create(_ context.Context, image string, size int64, fill func(volume.Target) error) error {
	data := make(memoryDisk, size)
	err := p.remote(func() error {
		if p.fault == nil {
			p.content[image] = make([]byte, size)
		}
		return p.fault
	})
	if err != nil {
		return err
	}
	if err := fill(volume.Target{Disk: data, Size: size}); err != nil {
		return err
	}
	return p.remote(func() error {
		if p.content[image] == nil {
			return rbd.ErrNotFound
		}
		p.content[image] = data
		return nil
	})
}

func (p *fakePool) Read(_ context.Context, name string, use func(volume.Source) error) error {
	var data []byte
	if err := p.remote(func() error { data = bytes.Clone(p.content[name]); return nil }); err != nil {
		return err
	}
	if data == nil {
		return rbd.ErrNotFound
	}
	return use(volume.Source{Disk: bytes.NewReader(data), Size: int64(len(data)), Chunks: []int64{0}})
}

func (p *fakePool) Snapshot(_ context.Context, name string) error {
	return p.remote(func() error {
		image, _, _ := strings.Cut(name, "@")
		if p.content[image] == nil {
			return rbd.ErrNotFound
		}
		if p.fault == nil {
			p.content[name] = bytes.Clone(p.content[image])
		}
		return p.fault
	})
}

func (p *fakePool) Remove(_ context.Context, name string) error {
	return p.remote(func() error {
		maps.DeleteFunc(p.content, func(key string, _ []byte) bool {
			return key == name || strings.HasPrefix(key, name+"@")
		})
		return nil
	})
}

func (p *fakePool) List(_ context.Context, prefix string) ([]string, error) {
	return slices.DeleteFunc(p.names(), func(name string) bool { return !strings.HasPrefix(name, prefix) }), nil
}

func (p *fakePool) Full(context.Context) (full bool) {
	p.locked(func() { full = errors.Is(p.fault, rbd.ErrFull) })
	return full
}

func (p *fakePool) Attach(ctx context.Context, name, image string, _ []byte) (address string, err error) {
	if err := p.Detach(ctx, name); err != nil {
		return "", err
	}
	err = p.remote(func() error {
		if p.content[image] == nil {
			return rbd.ErrNotFound
		}
		address = fmt.Sprint(p.node, ":0/", len(p.clients))
		p.clients = append(p.clients, &fakeClient{node: p.node, name: name, image: image, address: address})
		return nil
	})
	return address, err
}

func (p *fakePool) Open(_ context.Context, name string, size int64) (path string, err error) {
	err = p.remote(func() error {
		client := p.client(name)
		client.opened = true
		if !p.canWrite(client) {
			return fmt.Errorf("%w: %w", rbd.ErrUnavailable, errBlocked)
		}
		for _, other := range p.clients {
			if other != client && other.image == client.image && p.canWrite(other) {
				p.t.Errorf("both %s and %s can write to %s", client.address, other.address, client.image)
			}
		}
		data := p.content[client.image]
		p.content[client.image] = append(data, make([]byte, max(0, int(size)-len(data)))...)
		path = client.address
		return nil
	})
	return path, err
}

// Works does not notice the blocklist, like a client that cannot reach the pool.
func (p *fakePool) Works(name string) (works bool) {
	p.locked(func() { works = !p.client(name).dead })
	return works
}

func (p *fakePool) Kill(_ context.Context, name string) error {
	return p.local(func() error { p.client(name).dead = true; return nil })
}

func (p *fakePool) Detach(_ context.Context, name string) error {
	return p.local(func() error {
		client := p.client(name)
		if client.inUse && !client.dead {
			return storagedaemon.ErrBusy
		}
		client.dead = true
		client.name = ""
		return nil
	})
}

func (p *fakePool) Fence(_ context.Context, _, client string) error {
	return p.remote(func() error { p.blocklist[client] = true; return nil })
}

func (p *fakePool) Retire(_ context.Context, _, client string) error {
	return p.remote(func() error { p.requireDead(client); return nil })
}

func (p *fakePool) requireDead(address string) {
	for _, client := range p.clients {
		if client.address == address && !client.dead {
			p.t.Errorf("client %s still runs, but is treated as exited", address)
		}
	}
}
