package controlplane

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/access"
	"github.com/mulgadc/spinifex/domains/eks/link"
	"github.com/mulgadc/spinifex/domains/eks/store"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	minRedial, maxRedial = 100 * time.Millisecond, 2 * time.Second
	callTimeout          = 15 * time.Second
	maxMessage           = 2 << 20
)

// Plane is the machine of a control plane. Cluster is an id.
type Plane struct{ Account, Cluster, Machine string }

// Login is what the cloud knows of a token.
type Login struct {
	// Denied says why the token is refused.
	Denied    string
	Principal access.Principal
	// Entry is the principal's access entry, if any. ConfigMap is set if aws-auth may map one without.
	Entry     *access.Mapping
	ConfigMap bool
}

// LogBatch has lines of one log type.
type LogBatch struct {
	Type, ID string
	Events   []logsapi.Event
}

// Clusters is what an Uplink asks of the service.
type Clusters interface {
	// Planes returns the machines that clusters have or are about to have. It must not block.
	Planes() []Plane
	// Login refuses a token with access.ErrDenied.
	Login(ctx context.Context, p Plane, token string) (Login, error)
	Deliver(ctx context.Context, p Plane, batch LogBatch) error
}

// Uplink connects a daemon to all control planes. Each connection serves only the cluster of the machine that was dialed.
type Uplink struct {
	// Node is the daemon's.
	Node     string
	Machines machinesapi.Machines
	Stores   *kvstore.Logs
	Clusters Clusters
	Log      *slog.Logger
}

// Run keeps the connections until ctx ends.
func (u Uplink) Run(ctx context.Context) error {
	var links sync.WaitGroup
	defer links.Wait()
	changed := make(chan struct{}, 1)
	links.Go(func() {
		_ = u.Machines.Watch(ctx, func() { // until ctx ends
			select {
			case changed <- struct{}{}:
			default:
			}
		})
	})
	// After a start the records of clusters may arrive later than those of machines.
	for attached, wait := map[Plane]context.CancelFunc{}, minRedial; ; wait = min(2*wait, 5*time.Second) {
		wanted := map[Plane]bool{}
		for _, p := range u.Clusters.Planes() {
			if wanted[p] = true; attached[p] == nil {
				linked, cancel := context.WithCancel(ctx)
				attached[p] = cancel
				links.Go(func() { u.redial(linked, p, u.serveStore) })
				links.Go(func() { u.redial(linked, p, u.serveCloud) })
			}
		}
		for p, detach := range attached {
			if !wanted[p] {
				detach()
				delete(attached, p)
			}
		}
		select {
		case <-changed:
		case <-time.After(wait):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (u Uplink) redial(ctx context.Context, p Plane, serve func(ctx context.Context, p Plane, sameNode bool) error) {
	for wait := minRedial; ctx.Err() == nil; _ = retry.Sleep(ctx, wait) {
		m, err := u.Machines.Get(ctx, p.Account, p.Machine)
		if err == nil && m.State == machinesapi.Pending {
			wait = maxRedial / 4
			continue
		}
		if err == nil {
			err = serve(ctx, p, m.Node == u.Node)
		}
		if wait = min(2*wait, maxRedial); err == nil {
			wait = minRedial
		} else { // the control plane's Status tells the user
			u.Log.Debug("control plane not connected", "machine", p.Machine, "error", err)
		}
	}
}

func (u Uplink) serve(ctx context.Context, p Plane, socket string, sameNode bool, handler http.Handler) error {
	dialing, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := u.Machines.Dial(dialing, p.Account, p.Machine, "unix", socket)
	if err == nil {
		link.Serve(ctx, conn, sameNode, handler)
	}
	return err
}

func (u Uplink) serveStore(ctx context.Context, p Plane, sameNode bool) error {
	log, err := u.Stores.Open(ctx, p.Cluster, p.Machine)
	if err != nil {
		return err
	}
	defer log.Close()
	return u.serve(ctx, p, storeSocket, sameNode, store.Handler(Journal{log}))
}

func (u Uplink) serveCloud(ctx context.Context, p Plane, sameNode bool) error {
	mux := http.NewServeMux()
	handle(mux, "/login", func(ctx context.Context, token string) (Login, error) {
		login, err := u.Clusters.Login(ctx, p, token)
		if errors.Is(err, access.ErrDenied) {
			return Login{Denied: err.Error()}, nil
		}
		return login, err
	})
	handle(mux, "/logs", func(ctx context.Context, batch LogBatch) (struct{}, error) {
		return struct{}{}, u.Clusters.Deliver(ctx, p, batch)
	})
	return u.serve(ctx, p, cloudSocket, sameNode, mux)
}

// post sends a supervisor's request to the daemons' end of the uplink.
func post(ctx context.Context, transport http.RoundTripper, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://peer"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxMessage)); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %.500s", path, bytes.TrimSpace(body))
	}
	return json.Unmarshal(body, out)
}

// handle serves post, and the API server's webhooks.
func handle[In, Out any](mux *http.ServeMux, path string, serve func(context.Context, In) (Out, error)) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessage)).Decode(&in); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		out, err := serve(r.Context(), in)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(out) // a caller that has gone asks again
	})
}
