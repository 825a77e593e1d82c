package seaweed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
	"github.com/mulgadc/spinifex/providers/objectstore/replicated"
)

// fakeServer is the volume server of one member.
type fakeServer struct {
	chunks map[string][]byte
	// unsynced has the volumes with writes that a power cut would lose.
	unsynced map[uint32]bool
	// corrupt has the chunks with a wrong CRC.
	corrupt map[string]bool
	// down fails all requests, and refusesWrites only those that store a chunk.
	down, refusesWrites bool
}

// rig is a Store on three members. It is their transport, and simulates masters and volume servers in memory. Volume n
// is on the members n and n+1, modulo 3, and the masters assign volumes in turn.
type rig struct {
	*Store
	members []Member

	mu       sync.Mutex
	servers  [Masters]fakeServer
	assigned int
	// mastersRestarted makes the masters know no volume.
	mastersRestarted bool
	// bulkStopped leaves space only for blobs of up to 1 KiB.
	bulkStopped atomic.Bool
}

func newRig(t *testing.T) *rig {
	r := &rig{}
	ca, err := pki.DeriveCA("test", make([]byte, 32))
	require.NoError(t, err)
	for i := range r.servers {
		r.servers[i] = fakeServer{chunks: map[string][]byte{}, unsynced: map[uint32]bool{}}
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), 9000)
		r.members = append(r.members, Member{Addr: addr, Node: r.startNode(t, ca, i)})
	}
	_, _, js := testkit.StartTestJetStream(t)
	r.Store = New(NewCluster(r.members, r), kvstore.Open(js, "blobs"))
	return r
}

// startNode starts the real server that reports a member's space and syncs its volumes.
func (r *rig) startNode(t *testing.T, ca *pki.CA, i int) *replicated.Node {
	name := fmt.Sprint("n", i)
	server := &replicated.Server{
		Identity: replicated.NewIdentity(ca, name),
		Files:    files.New(t.TempDir(), func(int64) int64 { return 0 }),
		SyncVolume: func(id uint32) error {
			r.change(func() { delete(r.servers[i].unsynced, id) })
			return nil
		},
		Log: slog.New(slog.DiscardHandler),
	}
	server.Files.ReserveByBlob(func(_ string, size, diskSize int64) int64 {
		if r.bulkStopped.Load() && size > 1<<10 {
			return diskSize
		}
		return 0
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(ctx, listener) })
	node := replicated.NewNode(server.Identity, name, listener.Addr().String(), nil)
	t.Cleanup(func() {
		node.Close()
		stop()
		running.Wait()
	})
	return node
}

func (r *rig) change(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// storedCopies counts the chunks on all servers.
func (r *rig) storedCopies() (n int) {
	r.change(func() {
		for _, server := range r.servers {
			n += len(server.chunks)
		}
	})
	return n
}

func (r *rig) RoundTrip(request *http.Request) (*http.Response, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := httptest.NewRecorder()
	for i, m := range r.members {
		switch {
		case r.servers[i].down:
		case request.URL.Host == m.Addr.String():
			return r.serveMaster(w, request)
		case request.URL.Host == m.volumeServer():
			return r.serveVolumes(w, request, i)
		}
	}
	return nil, errors.New("connection refused")
}

func respond(w *httptest.ResponseRecorder, body any) (*http.Response, error) {
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

func (r *rig) serveMaster(w *httptest.ResponseRecorder, request *http.Request) (*http.Response, error) {
	if request.URL.Path == "/dir/assign" {
		r.assigned++
		return respond(w, map[string]string{"fid": fmt.Sprintf("%d,%x", (r.assigned-1)%Masters+1, r.assigned)})
	}
	if r.mastersRestarted {
		w.WriteHeader(http.StatusNotFound)
		return w.Result(), nil
	}
	volume := volumeOf(request.URL.Query().Get("volumeId"))
	var locations []map[string]string
	for _, i := range []uint32{volume % Masters, (volume + 1) % Masters} {
		locations = append(locations, map[string]string{"url": r.members[i].volumeServer()})
	}
	return respond(w, map[string]any{"locations": locations})
}

func (r *rig) serveVolumes(w *httptest.ResponseRecorder, request *http.Request, i int) (*http.Response, error) {
	server := &r.servers[i]
	id := strings.TrimPrefix(request.URL.Path, "/")
	chunk, found := server.chunks[id]
	switch {
	case id == "status":
		volumes := []map[string]int{{"Id": (i+2)%Masters + 1}, {"Id": (i+1)%Masters + 1}}
		return respond(w, map[string]any{"Volumes": volumes})
	case request.Method == http.MethodPut && server.refusesWrites:
		w.WriteHeader(http.StatusInternalServerError)
	case request.Method == http.MethodPut:
		chunk = make([]byte, request.ContentLength)
		if _, err := io.ReadFull(request.Body, chunk); err != nil {
			return nil, err
		}
		server.chunks[id] = chunk
		delete(server.corrupt, id)
		server.unsynced[volumeOf(id)] = true
		return respond(w, map[string]int{"size": len(chunk)})
	case !found, server.corrupt[id] && request.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNotFound)
	case server.corrupt[id]:
		w.WriteHeader(http.StatusInternalServerError)
	case request.Method == http.MethodDelete:
		delete(server.chunks, id)
	default:
		http.ServeContent(w, request, "", time.Time{}, bytes.NewReader(chunk))
	}
	return w.Result(), nil
}
