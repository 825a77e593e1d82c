package replicated

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

// avoidFor is how long a node that has failed is used only as a last resort.
const avoidFor = 30 * time.Second

// failure remembers for a while that something has failed.
type failure struct{ at atomic.Pointer[time.Time] }

func (f *failure) note(err error) {
	if err == nil {
		f.at.Store(nil)
	} else {
		f.at.Store(new(time.Now()))
	}
}

func (f *failure) recent() bool {
	at := f.at.Load()
	return at != nil && time.Since(*at) < avoidFor
}

// Node is the client of one node's Server.
type Node struct {
	// Zone is the node's failure domain, or "" if it has none. Set it before the first use.
	Zone string

	name, addr string
	transport  *http.Transport
	store      objectstore.Store
	local      bool

	unreachable, putFailed, slow failure
	liveness                     liveness
}

// NewNode returns the client of the node at addr. local is the node's files if this process serves them, else nil.
func NewNode(id *Identity, name, addr string, local objectstore.Store) *Node {
	return NewNodeInRealm(id, "", name, addr, local)
}

// NewNodeInRealm is NewNode for a node that has called Identity.SetRealm.
func NewNodeInRealm(id *Identity, realm, name, addr string, local objectstore.Store) *Node {
	n := &Node{name: name, addr: addr, transport: id.nodeTransport(name, realm), store: local, local: local != nil}
	n.transport.DialContext = n.liveness.observe(n.transport.DialContext)
	if local == nil {
		n.store = remote{n}
	}
	return n
}

// Close closes idle connections.
func (n *Node) Close() { n.transport.CloseIdleConnections() }

// Suspect reports whether the last call to the node, a short while ago, got no answer.
func (n *Node) Suspect() bool { return n.unreachable.recent() }

// Space describes the node's disk.
func (n *Node) Space(ctx context.Context) (space Space, err error) {
	err = n.call(ctx, http.MethodGet, "space", nil, &space)
	return space, err
}

// SpaceFor is Space for blobs with the same reserve as the given one. An earlier release has one reserve for all.
func (n *Node) SpaceFor(ctx context.Context, key string, size int64) (space Space, err error) {
	target := fmt.Sprintf("space?key=%s&size=%d", url.QueryEscape(key), size)
	err = n.call(ctx, http.MethodGet, target, nil, &space)
	return space, err
}

// SyncVolume has the node flush a SeaweedFS volume to disk.
func (n *Node) SyncVolume(ctx context.Context, id uint32) error {
	return n.call(ctx, http.MethodPost, fmt.Sprint("sync?volume=", id), nil, nil)
}

func (n *Node) unavailable(err error) error {
	return fmt.Errorf("%w: node %s: %w", objectstore.ErrUnavailable, n.name, err)
}

func (n *Node) open(ctx context.Context, method, target string, body io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+n.addr+"/v1/"+target, body)
	if err != nil {
		return nil, n.unavailable(err)
	}
	resp, err := n.transport.RoundTrip(req)
	if ctx.Err() == nil {
		n.unreachable.note(err)
	}
	if err != nil {
		return nil, n.unavailable(err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1024)) // only for the message
	kind := cmp.Or(statusErrors()[resp.StatusCode], objectstore.ErrUnavailable)
	return nil, fmt.Errorf("%w: node %s: %s", kind, n.name, bytes.TrimSpace(text))
}

func (n *Node) call(ctx context.Context, method, target string, body io.Reader, out any) error {
	answer, err := n.open(ctx, method, target, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	if out != nil {
		if err := json.NewDecoder(answer).Decode(out); err != nil {
			return n.unavailable(err)
		}
	}
	return nil
}

// remote is another process's files.
type remote struct{ *Node }

// Put sends no Content-Length: the node must not see the end of the body before the sender has checked it.
func (r remote) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	target := fmt.Sprintf("blob?key=%s&size=%d", url.QueryEscape(key), size)
	if files.IsRepair(ctx) {
		target += "&repair=true"
	}
	err := r.call(ctx, http.MethodPut, target, body, &size)
	return size, err
}

func (r remote) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	target := fmt.Sprintf("blob?key=%s&offset=%d&length=%d", url.QueryEscape(key), offset, length)
	body, err := r.open(ctx, http.MethodGet, target, nil)
	return body, absentOnOldNode(key, err)
}

// absentOnOldNode interprets the response of a release without framing, which rejects the name of a framed blob. Such
// a node has none, because none is written before all nodes support them.
func absentOnOldNode(name string, err error) error {
	if errors.Is(err, objectstore.ErrKey) && objectstore.CheckName(name) == nil {
		return fmt.Errorf("read %s: %w", name, objectstore.ErrNotFound)
	}
	return err
}

func (r remote) Stat(ctx context.Context, key string) (info objectstore.Info, err error) {
	err = r.call(ctx, http.MethodGet, "stat?key="+url.QueryEscape(key), nil, &info)
	return info, absentOnOldNode(key, err)
}

func (r remote) Delete(ctx context.Context, key string) error {
	err := r.call(ctx, http.MethodDelete, "blob?key="+url.QueryEscape(key), nil, nil)
	if errors.Is(absentOnOldNode(key, err), objectstore.ErrNotFound) {
		return nil
	}
	return err
}

func (r remote) List(ctx context.Context, prefix string, visit func(objectstore.Info) error) error {
	answer, err := r.open(ctx, http.MethodGet, "list?key="+url.QueryEscape(prefix), nil)
	if err != nil {
		return err
	}
	defer answer.Close()
	for lines := json.NewDecoder(answer); ; {
		var info objectstore.Info
		if err := lines.Decode(&info); err == io.EOF {
			return nil
		} else if err != nil {
			return r.unavailable(err)
		}
		if err := visit(info); err != nil {
			return err
		}
	}
}
