package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

var (
	errNoConfig   = errors.New("the server is not configured yet")
	errNotServing = errors.New("the engine is not running as a primary")
)

// statusErrors are the errors that a client can tell apart.
var statusErrors = map[int]error{
	http.StatusGone: ErrGap, http.StatusNotFound: ErrNotFound, http.StatusUnprocessableEntity: ErrRejected,
}

// handler returns an error only before it has written anything.
type handler func(http.ResponseWriter, *http.Request) error

// ServeHTTP implements http.Handler.
func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := h(w, r)
	if err == nil {
		return
	}
	code := http.StatusServiceUnavailable
	for status, known := range statusErrors {
		if errors.Is(err, known) {
			code = status
		}
	}
	http.Error(w, err.Error(), code)
}

func jsonHandler[In, Out any](do func(context.Context, In) (Out, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		var in In
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
			return err
		}
		out, err := do(r.Context(), in)
		if err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(out)
	}
}

func serveHTTP(ctx context.Context, listener net.Listener, routes map[string]handler) error {
	mux := http.NewServeMux()
	for path, h := range routes {
		mux.Handle("POST "+path, h)
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

type none struct{}

func (s *supervisor) serveControl(ctx context.Context) error {
	if err := os.MkdirAll(filepath.Dir(Socket), 0o700); err != nil {
		return err
	}
	listener, err := net.Listen("unix", Socket)
	if err != nil {
		return err
	}
	return serveHTTP(ctx, listener, map[string]handler{
		"/config":        jsonHandler(s.configure),
		"/backup":        s.stream(engine.backup),
		"/dump":          s.stream(engine.dump),
		"/piece":         s.piece,
		"/seed":          s.seed,
		"/logs":          jsonHandler(func(context.Context, none) ([]LogFile, error) { return s.logs.list() }),
		"/logs/read":     jsonHandler(func(_ context.Context, r logRange) (Portion, error) { return s.logs.read(r) }),
		"/logs/unsent":   jsonHandler(func(context.Context, none) (Portion, error) { return s.logs.unsent() }),
		"/logs/sent":     jsonHandler(func(_ context.Context, r logRange) (none, error) { return none{}, s.logs.sent(r) }),
		"/logins/next":   jsonHandler(s.logins.next),
		"/logins/decide": jsonHandler(s.logins.decide),
	})
}
