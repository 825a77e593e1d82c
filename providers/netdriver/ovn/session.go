package ovn

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/ovn-kubernetes/libovsdb/ovsdb"
)

// session is a connection to an OVSDB server (RFC 7047) with one request at a time. One whose request got no answer is
// closed: a late answer would be taken for that of the next request.
type session struct {
	conn net.Conn
	turn sync.Mutex // held by the request that is under way

	write sync.Mutex // guards the sending side of conn
	// answers has room for the one that is awaited. Whoever takes done's close finds why in err.
	answers chan message
	done    chan struct{}
	err     error
	last    int // id of the last request; guarded by turn
}

// message is a request or an answer of JSON-RPC 1.0.
type message struct {
	Method string          `json:"method,omitempty"`
	Params json.RawMessage `json:"params,omitempty"`
	ID     json.RawMessage `json:"id"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  json.RawMessage `json:"error,omitempty"`
}

// openSession connects to an endpoint such as "unix:/run/ovn/ovnnb_db.sock", "tcp:10.0.0.1:6641" or "ssl:10.0.0.1:6641".
func openSession(ctx context.Context, endpoint string, conf *tls.Config) (*session, error) {
	kind, addr, _ := strings.Cut(endpoint, ":")
	var conn net.Conn
	var err error
	switch kind {
	case "unix", "tcp":
		conn, err = new(net.Dialer).DialContext(ctx, kind, addr)
	case "ssl":
		conn, err = (&tls.Dialer{Config: conf}).DialContext(ctx, "tcp", addr)
	default:
		err = fmt.Errorf("endpoint %q: expected unix:, tcp: or ssl: before the address", endpoint)
	}
	if err != nil {
		return nil, err
	}
	s := &session{conn: conn, answers: make(chan message, 1), done: make(chan struct{})}
	go s.receive()
	return s, nil
}

func (s *session) close() { _ = s.conn.Close() } // receive tells the rest

// receive answers the server's probes and hands over its answers until the connection ends.
func (s *session) receive() {
	defer close(s.done)
	defer s.close()
	for in := json.NewDecoder(s.conn); ; {
		var m message
		if s.err = in.Decode(&m); s.err != nil {
			return
		}
		switch m.Method {
		case "":
			select {
			case s.answers <- m:
			default:
				s.err = errors.New("the server sent an unexpected response")
				return
			}
		case "echo":
			if s.err = s.send(time.Now().Add(connectTimeout), struct {
				ID     json.RawMessage `json:"id"`
				Result json.RawMessage `json:"result"`
				Error  *string         `json:"error"`
			}{ID: m.ID, Result: m.Params}); s.err != nil {
				return
			}
		}
	}
}

func (s *session) send(deadline time.Time, m any) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	s.write.Lock()
	defer s.write.Unlock()
	if err := s.conn.SetWriteDeadline(deadline); err != nil {
		return err
	}
	_, err = s.conn.Write(text)
	return err
}

// call carries out a request and decodes what it returns into result.
func (s *session) call(ctx context.Context, result any, method string, params ...any) error {
	s.turn.Lock()
	defer s.turn.Unlock()
	text, err := json.Marshal(params)
	if err != nil {
		return err
	}
	s.last++
	id := json.RawMessage(fmt.Sprint(s.last))
	deadline, _ := ctx.Deadline() // none is the zero time, which stands for none here, too
	if err := s.send(deadline, message{Method: method, Params: text, ID: id}); err != nil {
		s.close()
		return err
	}
	select {
	case m := <-s.answers:
		if string(m.ID) != string(id) {
			s.close()
			return fmt.Errorf("the server responded to request %s, not %s", m.ID, id)
		}
		if len(m.Error) > 0 && string(m.Error) != "null" {
			return fmt.Errorf("the server rejected %s: %s", method, m.Error)
		}
		return json.Unmarshal(m.Result, result)
	case <-s.done:
		return s.err
	case <-ctx.Done():
		s.close()
		return context.Cause(ctx)
	}
}

// transact carries out operations on a database.
func (s *session) transact(ctx context.Context, database string, ops ...ovsdb.Operation) (results []ovsdb.OperationResult, err error) {
	return results, s.call(ctx, &results, "transact", ovsdb.NewTransactArgs(database, ops...)...)
}

// leads reports whether the server answers for a database with what is true now: it leads the database's cluster, or there
// is none.
func (s *session) leads(ctx context.Context, database string) (bool, error) {
	results, err := s.transact(ctx, "_Server", ovsdb.Operation{Op: ovsdb.OperationSelect, Table: "Database", Columns: []string{"name", "model", "leader"}})
	if err != nil {
		return false, fmt.Errorf("check whether the server is the leader: %w", err)
	}
	for _, r := range results {
		for _, row := range r.Rows {
			if row["name"] == database {
				return row["model"] != "clustered" || row["leader"] == true, nil
			}
		}
	}
	return false, fmt.Errorf("the server has no database %s", database)
}
