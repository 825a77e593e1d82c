package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func optionsOf(dir, name, id string) NodeOptions {
	return NodeOptions{
		Name: name, NodeID: strings.Repeat("0"+id, 16),
		Local: Local{DataDir: dir, Keys: &seal.File{Path: filepath.Join(dir, "seal.key")}},
		Host:  "192.0.2." + id, RoutePort: "6222", JoinPort: "6223",
	}
}

// TestAUsedTokenIsForTheSameKeys: a node may repeat its request, for the answer may be lost. Who finds the token
// afterwards and says to be that node gets nothing.
func TestAUsedTokenIsForTheSameKeys(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := NewMembership(opener(js))
	first := optionsOf(t.TempDir(), "n1", "1")
	tokens, err := Init(t.Context(), membership, first, 3)
	require.NoError(t, err)
	state, err := ReadState(first.DataDir)
	require.NoError(t, err)
	s, err := NewServer(first.Local, state, Hooks{}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	s.SetMembership(membership)

	token, err := parseToken(tokens[0])
	require.NoError(t, err)
	ask := func(dir string) error {
		opts := optionsOf(dir, "n2", "2")
		me, err := opts.member()
		require.NoError(t, err)
		request, err := pki.Request(pkiDir(dir))
		require.NoError(t, err)
		_, err = s.join(t.Context(), &joinRequest{TokenID: token.id, Secret: token.secret, Member: me, Request: request})
		return err
	}
	second := t.TempDir()
	require.NoError(t, ask(second))
	require.NoError(t, ask(second), "the same once more")
	require.ErrorIs(t, ask(t.TempDir()), errTokenUsed)

	// One that is written by who does not have the cluster's secrets.
	token, err = parseToken(tokens[1])
	require.NoError(t, err)
	_, _, err = membership.legacy.tokens.Update(t.Context(), tokenKey(token.id), func(r *tokenRecord) error {
		r.MAC = r.mac(token.id, []byte("a guess"))
		return nil
	})
	require.NoError(t, err)
	require.ErrorIs(t, ask(second), errTokenUnknown)
}

// TestAnAddressIsForOneNode: the others would ask the wrong one, and a copied command line makes that easy.
func TestAnAddressIsForOneNode(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := NewMembership(opener(js))
	first := optionsOf(t.TempDir(), "n1", "1")
	_, err := Init(t.Context(), membership, first, 3)
	require.NoError(t, err)
	second := optionsOf(t.TempDir(), "n2", "2")
	second.Host = first.Host
	me, err := second.member()
	require.NoError(t, err)
	_, err = membership.place(t.Context(), me, &tokenRecord{})
	require.ErrorIs(t, err, errAddressTaken)
	second.RoutePort, second.JoinPort = "7222", "7223"
	me, err = second.member()
	require.NoError(t, err)
	_, err = membership.place(t.Context(), me, &tokenRecord{})
	require.NoError(t, err)
}

// TestANodeMoves: it is told its new address, shows a certificate for it, and tells the others.
func TestANodeMoves(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := NewMembership(opener(js))
	first := optionsOf(t.TempDir(), "n1", "1")
	_, err := Init(t.Context(), membership, first, 3)
	require.NoError(t, err)
	state, err := ReadState(first.DataDir)
	require.NoError(t, err)
	to := map[string]string{"n1": "192.0.2.9"}
	require.ErrorContains(t, state.Move(first.Local, to, time.Now()), "has not formed")

	state.Stage = Formed
	state.Members = append(state.Members, Member{Name: "n2", Route: "192.0.2.2:6222", Join: "192.0.2.2:6223"})
	require.ErrorContains(t, state.Move(first.Local, map[string]string{"n3": "192.0.2.9"}, time.Now()),
		`no node of the cluster has the name "n3"`)
	require.ErrorIs(t, state.Move(first.Local, map[string]string{"n1": "192.0.2.2"}, time.Now()), errAddressTaken)
	require.NoError(t, state.Move(first.Local, to, time.Now()))

	state, err = ReadState(first.DataDir)
	require.NoError(t, err)
	s, err := NewServer(first.Local, state, Hooks{}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	shown, err := s.Identity().Server(true).GetCertificate(nil)
	require.NoError(t, err)
	require.NoError(t, shown.Leaf.VerifyHostname("192.0.2.9"))
	s.SetMembership(membership)
	require.NoError(t, s.Refresh(t.Context()))
	members, err := membership.Members(t.Context())
	require.NoError(t, err)
	assert.Equal(t, "192.0.2.9:6222 192.0.2.9:6223", members[0].Route+" "+members[0].Join)

	// It has lost its copies: its server is another one, and the old one is taken out before that is recorded.
	state, err = ReadState(first.DataDir)
	require.NoError(t, err)
	state, err = state.Renamed(first.DataDir)
	require.NoError(t, err)
	var out []string
	s, err = NewServer(first.Local, state, Hooks{Replaced: func(_ context.Context, old Member) error {
		out = append(out, old.Server)
		return nil
	}}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	s.SetMembership(membership)
	require.NoError(t, s.Refresh(t.Context()))
	require.NoError(t, s.Refresh(t.Context()))
	assert.Equal(t, []string{members[0].Server}, out)
	again, err := membership.Member(t.Context(), "n1")
	require.NoError(t, err)
	assert.NotEqual(t, members[0].Server, again.Server)
}

func TestAStrangerDoesNotFillTheLogs(t *testing.T) {
	var log testkit.Buffer
	var told []Member
	s := &Server{log: slog.New(slog.NewTextHandler(&log, nil)), hooks: Hooks{Asked: func(m Member, _ string, _ error) { told = append(told, m) }}}
	body, err := json.Marshal(joinRequest{Member: Member{Name: strings.Repeat("x", 1<<19), NodeID: strings.Repeat("y", 1<<18)}})
	require.NoError(t, err)
	w := httptest.NewRecorder()
	s.serveJoin(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, pathJoin, strings.NewReader(string(body))))
	assert.Equal(t, http.StatusServiceUnavailable, w.Code)
	assert.Equal(t, []Member{{}}, told)
	assert.Less(t, len(log.String()), 1000)
}

// Whoever comes to the join port with a certificate of another cluster is told of.
func TestACertificateOfAnotherClusterIsToldOf(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	begin := func(n string) (string, *State) {
		opts := optionsOf(t.TempDir(), "n1", "01")
		membership := NewMembership(func(bucket string) *kvstore.Bucket { return kvstore.Open(js, bucket+n) })
		_, err := Init(t.Context(), membership, opts, 3)
		require.NoError(t, err)
		state, err := ReadState(opts.DataDir)
		require.NoError(t, err)
		return opts.DataDir, state
	}
	dir, state := begin("1")
	told := make(chan string, 1)
	s, err := NewServer(Local{DataDir: dir}, state, Hooks{Asked: func(_ Member, from string, refused error) {
		told <- from + " " + Code(refused)
	}}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = s.Run(ctx, listener) }()
	defer func() { cancel(); <-done }()

	other, _ := begin("2")
	id, err := pki.Load(pkiDir(other))
	require.NoError(t, err)
	settings := id.Client()
	settings.InsecureSkipVerify = true
	conn, err := tls.Dial("tcp", listener.Addr().String(), settings)
	require.NoError(t, err)
	defer conn.Close()
	assert.Equal(t, conn.LocalAddr().String()+" "+CertificateRefused, <-told)
}

// Ceph's leader removes the disks of a node that it does not find among the members, even for a moment.
func TestJoin_ReplacedNameStaysAMember(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	membership := NewMembership(opener(js))
	first := optionsOf(t.TempDir(), "n1", "1")
	tokens, err := Init(t.Context(), membership, first, 3)
	require.NoError(t, err)
	state, err := ReadState(first.DataDir)
	require.NoError(t, err)
	s, err := NewServer(first.Local, state, Hooks{}, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	s.SetMembership(membership)
	join := func(text string, opts NodeOptions) Member {
		token, err := parseToken(text)
		require.NoError(t, err)
		me, err := opts.member()
		require.NoError(t, err)
		request, err := pki.Request(pkiDir(opts.DataDir))
		require.NoError(t, err)
		req := &joinRequest{TokenID: token.id, Secret: token.secret, Member: me, Request: request}
		_, err = s.join(t.Context(), req)
		require.NoError(t, err)
		member, err := membership.Member(t.Context(), opts.Name)
		require.NoError(t, err)
		return member
	}
	oldNode, newNode := optionsOf(t.TempDir(), "n2", "2"), optionsOf(t.TempDir(), "n2", "3")
	old := join(tokens[0], oldNode)
	token, err := membership.Token(t.Context(), first.Local, time.Hour, "n2")
	require.NoError(t, err)

	// A watch could skip a deletion that is overwritten at once, so the test reads the published writes.
	writes, err := js.Conn().SubscribeSync("$KV." + membership.members.Bucket().Name() + "." + memberKey("n2"))
	require.NoError(t, err)
	replacement := join(token, newNode)
	assert.Equal(t, newNode.NodeID, replacement.NodeID)
	assert.NotEqual(t, old.Server, replacement.Server)
	require.Error(t, membership.Check(t.Context(), oldNode.Local, "n2"))
	require.NoError(t, membership.Check(t.Context(), newNode.Local, "n2"))
	assert.Equal(t, replacement, join(token, newNode), "the response was lost")

	require.NoError(t, js.Conn().Flush())
	count, _, err := writes.Pending()
	require.NoError(t, err)
	require.Positive(t, count)
	for range count {
		write, err := writes.NextMsgWithContext(t.Context())
		require.NoError(t, err)
		assert.NotEmpty(t, write.Data, "the member was deleted")
	}
}
