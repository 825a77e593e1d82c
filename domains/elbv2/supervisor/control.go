package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

// serve answers the control plane until ctx ends.
func (s *Supervisor) serve(ctx context.Context) error {
	socket := filepath.Join(s.dir, dataplane.ControlSocket)
	if err := os.RemoveAll(socket); err != nil {
		return err
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	logFile := func(r *http.Request) string {
		return filepath.Join(s.spool.dir, filepath.Base(r.PathValue("name"))+".gz")
	}
	mux := http.NewServeMux()
	mux.HandleFunc("PUT "+dataplane.ConfigPath, s.putConfig)
	mux.HandleFunc("GET "+dataplane.ReportPath, s.getReport)
	mux.HandleFunc("GET "+dataplane.LogsPath+"{name}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, logFile(r))
	})
	mux.HandleFunc("DELETE "+dataplane.LogsPath+"{name}", func(w http.ResponseWriter, r *http.Request) {
		if err := os.RemoveAll(logFile(r)); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	server := &http.Server{Handler: mux, ReadTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (s *Supervisor) putConfig(w http.ResponseWriter, r *http.Request) {
	generation, err1 := strconv.ParseUint(r.URL.Query().Get("generation"), 10, 64)
	encoded, err2 := io.ReadAll(http.MaxBytesReader(w, r.Body, dataplane.MaxMessage))
	if err := errors.Join(err1, err2); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	u := update{encoded: encoded, generation: generation, done: make(chan bool, 1)}
	select {
	case s.updates <- u:
	case <-r.Context().Done():
		return
	}
	if !<-u.done {
		http.Error(w, "a newer leader has configured this appliance", http.StatusConflict)
		return
	}
	s.getReport(w, r)
}

func (s *Supervisor) current() (dataplane.Report, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.report, s.changed
}

func (s *Supervisor) getReport(w http.ResponseWriter, r *http.Request) {
	report, changed := s.current()
	if r.URL.Query().Get("after") == strconv.FormatUint(report.Sequence, 10) {
		select {
		case <-changed:
		case <-r.Context().Done():
		case <-time.After(dataplane.Heartbeat):
		}
		report, _ = s.current()
	}
	if waiting := s.spool.waiting(); len(waiting) > 0 {
		report.Log = waiting[0]
	}
	_ = json.NewEncoder(w).Encode(report) // a reader that has gone asks again
}
