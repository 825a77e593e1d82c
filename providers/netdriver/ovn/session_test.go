package ovn

import (
	"encoding/json"
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/netdriver/ovn/db/southbound"
)

// ovsdbServer is a server of a cluster with one row.
type ovsdbServer struct {
	endpoint string

	mu    sync.Mutex // guards what follows
	leads bool
	// hangsUp has it end the connection at the next transaction.
	hangsUp bool
	asked   int
	echoed  []string
}

func serveOVSDB(t *testing.T, leads bool) *ovsdbServer {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db.sock")
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	s := &ovsdbServer{endpoint: "unix:" + path, leads: leads}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go s.serve(conn)
		}
	}()
	return s
}

// serve answers one connection. Before each answer it probes the client, as the real server does at times.
func (s *ovsdbServer) serve(conn net.Conn) {
	defer conn.Close()
	in, out := json.NewDecoder(conn), json.NewEncoder(conn)
	for {
		var m struct {
			Method string
			Params []json.RawMessage
			ID     any
		}
		if in.Decode(&m) != nil {
			return
		}
		_ = out.Encode(map[string]any{"method": "echo", "params": []string{"there?"}, "id": "echo"})
		var echo struct {
			ID     string
			Result []string
		}
		if in.Decode(&echo) != nil {
			return
		}
		result, goesOn := s.answer(m.Method, string(m.Params[0]), echo.ID+" "+echo.Result[0])
		if !goesOn {
			return
		}
		_ = out.Encode(map[string]any{"id": m.ID, "result": result, "error": nil})
	}
}

func (s *ovsdbServer) answer(method, database, echo string) (result any, goesOn bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.echoed = append(s.echoed, echo)
	switch {
	case method == "get_schema":
		text := map[string]any{"type": "string"}
		return map[string]any{"name": "OVN_Southbound", "version": "1", "tables": map[string]any{
			"Encap": map[string]any{"columns": map[string]any{"ip": text, "chassis_name": text}},
		}}, true
	case database == `"_Server"`:
		return []any{map[string]any{"rows": []any{
			map[string]any{"name": "_Server", "model": "standalone", "leader": true},
			map[string]any{"name": "OVN_Southbound", "model": "clustered", "leader": s.leads},
		}}}, true
	case s.hangsUp:
		s.hangsUp = false
		return nil, false
	}
	s.asked++
	return []any{map[string]any{"rows": []any{map[string]any{
		"_uuid": []string{"uuid", "7c9bd5e8-3f1c-4b0e-9d68-1d6a41d0a6f1"}, "ip": "10.0.0.1", "chassis_name": "n1",
	}}}}, true
}

// set changes what the server does from now on.
func (s *ovsdbServer) set(leads, hangsUp bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leads, s.hangsUp = leads, hangsUp
}

func TestTheLeaderIsAsked(t *testing.T) {
	first, second := serveOVSDB(t, false), serveOVSDB(t, true)
	db, err := dial(t.Context(), "OVN_Southbound", southboundTables(), []string{"unix:/nowhere", first.endpoint, second.endpoint}, nil)
	require.NoError(t, err)
	defer db.close()
	read := func() (names []string, err error) {
		c, err := db.read(t.Context(), db.tables[southbound.EncapTable])
		if err != nil {
			return nil, err
		}
		return names, each(db, c, func(e *southbound.Encap) { names = append(names, e.ChassisName+" "+e.IP) })
	}
	names, err := read()
	require.NoError(t, err)
	assert.Equal(t, []string{"n1 10.0.0.1"}, names)

	first.set(true, false)
	second.set(false, false)
	_, err = read()
	require.NoError(t, err)
	assert.Equal(t, []int{1, 1}, []int{first.asked, second.asked}, "the new leader is asked")

	first.set(true, true)
	_, err = read()
	require.Error(t, err, "whether the transaction was carried out is not known")
	_, err = read()
	require.NoError(t, err, "the connection is made anew")
	assert.Contains(t, first.echoed, "echo there?")

	first.set(false, false)
	_, err = read()
	require.ErrorContains(t, err, "another cluster server is the leader")
	require.ErrorContains(t, err, "/nowhere")
}

// A host that is cut off closes no connection.
func TestAServerThatIsSilentIsLeft(t *testing.T) {
	other := serveOVSDB(t, true)
	synctest.Test(t, func(t *testing.T) {
		db, err := dial(t.Context(), "OVN_Southbound", southboundTables(), []string{other.endpoint}, nil)
		require.NoError(t, err)
		defer func() { db.close() }()
		db.close()
		near, far := net.Pipe()
		defer far.Close()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		db.server = &session{conn: near, answers: make(chan message, 1), done: make(chan struct{})}
		go db.server.receive()
		_, err = db.read(t.Context(), db.tables[southbound.EncapTable])
		require.NoError(t, err)
	})
}
