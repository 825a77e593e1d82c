package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// upFor is how long a node counts as running after it has last asked.
const upFor = 5 * time.Second

// Server is a node's join port. It listens from early on, for a cluster that starts needs it before the state can
// be read; it admits nodes only after SetMembership.
type Server struct {
	local Local
	id    *pki.Identity
	log   *slog.Logger
	hooks Hooks

	authoritiesSerial atomic.Uint64

	mu         sync.Mutex
	state      *State
	membership *Membership
	up         map[string]time.Time // when a node has last asked whether the cluster forms
}

// Hooks are what a Server tells the process. They must not block, but for Replaced.
type Hooks struct {
	// Form is called once, when the node is Alone and all declared nodes run; its state is then Forming.
	Form func()
	// Asked is told of each node that has asked to join, with the reason why it was refused or nil.
	Asked func(m Member, from string, refused error)
	// Replaced takes the server of a member whose place another one takes out of those of the cluster.
	Replaced func(ctx context.Context, old Member) error
	// Revoked is told of each node or host whose certificates are refused from now on.
	Revoked func(host string)
	// Inspect verifies this node's copy of a stream. It may block.
	Inspect func(ctx context.Context, stream string) (storecheck.Copy, error)
}

// NewServer makes the join port of a node.
func NewServer(local Local, state *State, hooks Hooks, log *slog.Logger) (*Server, error) {
	id, err := pki.Load(pkiDir(local.DataDir))
	if err != nil {
		return nil, err
	}
	id.Revoke(state.Revoked)
	return &Server{local: local, id: id, log: log, hooks: hooks, state: state, up: map[string]time.Time{}}, nil
}

// SetMembership gives the server the records of the cluster.
func (s *Server) SetMembership(membership *Membership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.membership = membership
}

// hasMembership reports whether the node can read the records itself.
func (s *Server) hasMembership() bool {
	_, membership := s.now()
	return membership != nil
}

// Identity is the node's certificate.
func (s *Server) Identity() *pki.Identity { return s.id }

// Run serves on a listener until ctx ends, and closes it.
func (s *Server) Run(ctx context.Context, listener net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+pathJoin, s.serveJoin)
	mux.HandleFunc("POST "+pathForm, s.serveForm)
	mux.HandleFunc("POST "+pathCopy, s.serveCopy)
	mux.HandleFunc("POST "+pathDissolved, s.serveDissolved)
	settings := s.id.Server(true)
	settings.VerifyConnection = nil // a node that was taken out is to learn it here
	server := &http.Server{
		Handler: http.MaxBytesHandler(mux, maxBody), TLSConfig: settings,
		ReadTimeout: callTimeout, WriteTimeout: 2 * callTimeout, IdleTimeout: callTimeout,
		ErrorLog: slog.NewLogLogger(handshakes{s.log.Handler(), s}, slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.ServeTLS(listener, "", "") }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if server.Shutdown(stopping) != nil {
		_ = server.Close()
	}
	<-served
	return context.Cause(ctx)
}

// handshakes gets the HTTP server's log, which alone tells of connections that were refused before they asked anything.
type handshakes struct {
	slog.Handler
	s *Server
}

// Enabled implements slog.Handler.
func (h handshakes) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (h handshakes) Handle(ctx context.Context, r slog.Record) error {
	if rest, ok := strings.CutPrefix(r.Message, "http: TLS handshake error from "); ok {
		addr, why, _ := strings.Cut(rest, ": ")
		if slices.ContainsFunc(pki.BadCertificate(), func(sign string) bool { return strings.Contains(why, sign) }) {
			h.s.hooks.Asked(Member{}, addr, errCertificate)
		}
	}
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (s *Server) now() (*State, *Membership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state, s.membership
}

// serveJoin lets a node in.
func (s *Server) serveJoin(w http.ResponseWriter, r *http.Request) {
	var req joinRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		answer(w, http.StatusBadRequest, &refusal{Message: "expected a join request as JSON"})
		return
	}
	who := req.Member
	if who.check() != nil {
		who = Member{} // whatever a stranger says, at any length, must not fill the logs
	}
	out, err := s.join(r.Context(), &req)
	s.hooks.Asked(who, r.RemoteAddr, err)
	if err == nil {
		s.log.Info("node joined", "node", who.Name, "node_id", who.NodeID, "from", r.RemoteAddr)
		answer(w, http.StatusOK, out)
		return
	}
	status := http.StatusInternalServerError
	for _, r := range reasons() {
		if errors.Is(err, r.err) {
			status = r.status
		}
	}
	s.log.Warn("node rejected", "node", who.Name, "node_id", who.NodeID, "from", r.RemoteAddr, "error", err)
	answer(w, status, &refusal{Message: err.Error()})
}

// reason is why a node is not let in: the status of the answer and the code in the audit log.
type reason struct {
	err    error
	status int
	code   string
}

func reasons() []reason {
	return []reason{
		{errTokenUnknown, http.StatusForbidden, "TokenUnknown"}, {errTokenExpired, http.StatusForbidden, "TokenExpired"},
		{errTokenUsed, http.StatusForbidden, "TokenUsed"}, {ErrNameTaken, http.StatusConflict, "NameTaken"}, {errOtherName, http.StatusConflict, "NameTaken"},
		{errAddressTaken, http.StatusConflict, "AddressTaken"}, {errCertificate, http.StatusForbidden, CertificateRefused},
		{formats.ErrUnsupported, http.StatusConflict, "ReleaseTooOld"},
		{errBadMember, http.StatusBadRequest, "BadRequest"}, {errNotYet, http.StatusServiceUnavailable, "ServiceUnavailable"},
	}
}

// Code is the code in the audit log for the reason why a node was refused; "" for nil.
func Code(err error) string {
	if err == nil {
		return ""
	}
	for _, r := range reasons() {
		if errors.Is(err, r.err) {
			return r.code
		}
	}
	return "InternalFailure"
}

// CertificateRefused is the code in the audit log for one that showed a certificate which is not good.
const CertificateRefused = "CertificateRefused"

var errCertificate = errors.New("the certificate is not valid")

var errNotYet = errors.New("the cluster's state cannot be read yet: try again in a moment")

// joinPoint is the fault point between the steps of letting a node in.
const joinPoint = "cluster.join"

func (s *Server) join(ctx context.Context, req *joinRequest) (*joinAnswer, error) {
	state, membership := s.now()
	if membership == nil {
		return nil, errNotYet
	}
	if err := req.Member.check(); err != nil {
		return nil, err
	}
	by, err := req.user()
	if err != nil {
		return nil, err
	}
	mine, err := membership.secrets(ctx, s.local, state.Node)
	if err != nil {
		return nil, err
	}
	ca, err := mine.authorities.issuer().parse()
	if err != nil {
		return nil, err
	}
	// Nothing is changed before the token is the node's, and what is done then the node can have done again.
	token, err := membership.useToken(ctx, mine, req.TokenID, req.Secret, by, true)
	if err != nil {
		return nil, err
	}
	enabled, err := formats.Read(ctx, membership.members.Bucket())
	if err != nil {
		return nil, err
	}
	if err := formats.Check(enabled, req.Formats); err != nil {
		return nil, err
	}
	old, err := membership.place(ctx, req.Member, token)
	if err != nil {
		return nil, err
	}
	if _, err := membership.useToken(ctx, mine, req.TokenID, req.Secret, by, false); err != nil {
		return nil, err
	}
	if old != nil {
		if state.Clustered() {
			if err := s.hooks.Replaced(ctx, *old); err != nil {
				return nil, err
			}
		}
		// The name must stay a member throughout, or the domains would treat the node as removed.
		if err := membership.forgetMachine(ctx, old.Name); err != nil {
			return nil, err
		}
	}
	at, err := membership.issueTime(ctx, req.Member.Name)
	if err != nil {
		return nil, err
	}
	certificate, err := ca.Sign(req.Request, nodeName(req.Member), at)
	if err != nil {
		return nil, err
	}
	if err := membership.admit(fault.Point(ctx, joinPoint), &req.Member, old != nil); err != nil {
		return nil, err
	}
	wrapped, err := membership.wrap(fault.Point(ctx, joinPoint), req.Member, mine)
	if err != nil {
		return nil, err
	}
	members, err := membership.Members(ctx)
	if err != nil {
		return nil, err
	}
	fault.Point(ctx, joinPoint)
	rotated, err := s.local.wrapRotated(req.Member, mine.authorities)
	return &joinAnswer{
		Cluster: *state.Follow(members), Certificate: certificate, CA: mine.authorities.bundle(),
		Secrets: wrapped, Rotated: rotated,
	}, err
}

// serveForm tells a node whether the servers of the cluster shall run.
func (s *Server) serveForm(w http.ResponseWriter, r *http.Request) {
	peer, ok := pki.Peer(r.TLS)
	if !ok || peer.Use != pki.UseNode {
		answer(w, http.StatusForbidden, &refusal{Message: "expected the certificate of a node of this cluster"})
		return
	}
	out, err := s.formed(r.Context(), peer.Node)
	if err != nil {
		answer(w, http.StatusServiceUnavailable, &refusal{Message: err.Error()})
		return
	}
	answer(w, http.StatusOK, out)
}

func (s *Server) formed(ctx context.Context, node string) (*formAnswer, error) {
	state, membership := s.now()
	if state.Stage != Alone {
		out := &formAnswer{Form: state.Clustered(), Formed: state.Stage == Formed, Nodes: state.Nodes, Members: state.Members}
		if membership == nil || !out.Form {
			return out, nil
		}
		members, err := membership.Members(ctx) // a later one is not in the state yet
		if err == nil {
			out.Members, out.Recorded, out.Nodes = members, true, state.Follow(members).Nodes
		}
		return out, nil
	}
	if membership == nil {
		return nil, errNotYet
	}
	members, err := membership.Members(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.up[node] = now
	out := &formAnswer{Nodes: s.state.Nodes, Up: 1, Members: members, Recorded: true}
	for _, m := range members {
		if m.Name != s.state.Node && now.Sub(s.up[m.Name]) < upFor {
			out.Up++
		}
	}
	if out.Up < max(out.Nodes, len(members)) || s.state.Stage != Alone {
		return out, nil
	}
	next := s.state.clone()
	next.Stage, next.Members, next.Nodes = Forming, members, max(next.Nodes, len(members))
	if err := s.remember(next); err != nil {
		return nil, err
	}
	s.log.Info("all declared nodes are running; forming the cluster", "nodes", out.Nodes)
	s.hooks.Form()
	return &formAnswer{Form: true, Nodes: next.Nodes, Up: out.Up, Members: members}, nil
}

// Done makes the cluster formed, as this node remembers it.
func (s *Server) Done() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.state.clone()
	next.Stage, next.First = Formed, false
	return s.remember(next)
}

// remember makes a state that of the node, over its restarts too. s.mu must be held.
func (s *Server) remember(next *State) error {
	err := next.write(s.local.DataDir)
	if err == nil {
		s.state = next
	}
	return err
}

// Leave makes the node one that has left, as it remembers it.
func (s *Server) Leave() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.state.clone()
	next.Stage = Left
	return s.remember(next)
}

// Refresh remembers who the members are now, for the next start, and renews the node's certificate when that is due.
// The declared size follows the members: it grows with them, and shrinks by each one that was taken out, down to
// MinNodes. Where the node itself is reached it knows best. A node that is no member any more gets ErrLeft. Certificates that were revoked are refused from now on, and
// hooks.Revoked is told whose.
func (s *Server) Refresh(ctx context.Context) error {
	state, membership := s.now()
	members, err := membership.Members(ctx)
	if err != nil {
		return err
	}
	me, _ := state.Member(state.Node)
	at := slices.IndexFunc(members, me.same)
	if at < 0 {
		// A list that lacks it may be one of an older copy; its secrets, or those of who has its place, are in another bucket.
		if err := membership.Check(ctx, s.local, state.Node); errors.Is(err, kvstore.ErrNotFound) ||
			errors.Is(err, pki.ErrNotWrapped) {
			return ErrLeft
		}
		return errors.New("cluster: the node is not a member, but secrets are stored for it")
	}
	if was := members[at]; was.Route != me.Route || was.Join != me.Join || was.ServerName() != me.ServerName() {
		if was.ServerName() != me.ServerName() {
			if err := s.hooks.Replaced(ctx, was); err != nil {
				return err
			}
		}
		if err := membership.moved(ctx, me); err != nil {
			return fmt.Errorf("cluster: record the node's new address: %w", err)
		}
		s.log.Info("node address changed", "from", was.Route, "to", me.Route, "server", me.ServerName())
		members[at].Route, members[at].Join, members[at].Server = me.Route, me.Join, me.Server
	}
	revoked, err := membership.revocations(ctx)
	if err != nil {
		return err
	}
	s.id.Revoke(revoked)
	for host, before := range revoked {
		if host != state.Node && !before.Equal(state.Revoked[host]) {
			s.hooks.Revoked(host)
		}
	}
	if !reflect.DeepEqual(members, state.Members) || !maps.EqualFunc(revoked, state.Revoked, time.Time.Equal) {
		s.mu.Lock()
		next := s.state.Follow(members)
		next.Revoked = revoked
		err = s.remember(next)
		s.mu.Unlock()
		if err != nil {
			return err
		}
	}
	if err := s.followAuthorities(ctx, membership, state); err != nil {
		return err
	}
	if time.Now().Before(s.id.Due()) {
		return nil
	}
	if err := s.renew(ctx, membership, state); err != nil {
		return fmt.Errorf("cluster: renew the node's certificate, which expires %s: %w",
			s.id.Expires().Format(time.RFC3339), err)
	}
	s.log.Info("certificate renewed", "expires", s.id.Expires())
	return nil
}

func (s *Server) renew(ctx context.Context, membership *Membership, state *State) error {
	mine, err := membership.secrets(ctx, s.local, state.Node)
	if err != nil {
		return err
	}
	return state.renew(s.id, mine.authorities, time.Now())
}

func answer(w http.ResponseWriter, status int, body any) {
	text, err := json.Marshal(body)
	if err != nil {
		status, text = http.StatusInternalServerError, fmt.Appendf(nil, `{"error": %q}`, err.Error())
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(text) // the other side has gone away
}
