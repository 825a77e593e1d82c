package replicated

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

// statusErrors are the errors that cross the wire, by HTTP status. Any other arrives as ErrUnavailable.
func statusErrors() map[int]error {
	return map[int]error{
		http.StatusGone:                         objectstore.ErrNotFound,
		http.StatusInsufficientStorage:          objectstore.ErrFull,
		http.StatusRequestedRangeNotSatisfiable: objectstore.ErrRange,
		http.StatusUnprocessableEntity:          objectstore.ErrLength,
		http.StatusPreconditionFailed:           objectstore.ErrKey,
	}
}

// Space describes a node's disk, in bytes.
type Space struct {
	Size int64 `json:"size"`
	// Free is what blobs may still take.
	Free int64 `json:"free"`
}

// Server offers a node's files to the other processes of the cloud.
type Server struct {
	Identity *Identity
	Files    *files.Store
	// SyncVolume flushes one of the node's SeaweedFS volumes to disk.
	SyncVolume func(id uint32) error
	Log        *slog.Logger
}

// Serve serves until ctx ends, and closes the listener.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	mux := http.NewServeMux()
	for pattern, h := range map[string]handler{
		"PUT /v1/blob": s.put, "GET /v1/blob": s.get, "DELETE /v1/blob": s.delete, "GET /v1/stat": s.stat,
		"GET /v1/list": s.list, "GET /v1/space": s.space, "POST /v1/sync": s.sync,
	} {
		mux.Handle(pattern, h)
	}
	server := &http.Server{
		Handler: mux, TLSConfig: s.Identity.serverConfig(), HTTP2: http2Config(), ReadHeaderTimeout: 2 * connectTimeout,
		ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	err := server.ServeTLS(listener, "", "")
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

type handler func(http.ResponseWriter, *http.Request) error

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := h(w, r)
	if err == nil {
		return
	}
	status := http.StatusInternalServerError
	for code, kind := range statusErrors() {
		if errors.Is(err, kind) {
			status = code
		}
	}
	http.Error(w, err.Error(), status)
}

func keyOf(r *http.Request) string { return r.URL.Query().Get("key") }

func number(r *http.Request, name string) (int64, error) {
	return strconv.ParseInt(r.URL.Query().Get(name), 10, 64)
}

// abortOn resets the stream of a response that has begun, so that the client cannot take it for complete.
func abortOn(err error) {
	if err != nil {
		panic(http.ErrAbortHandler)
	}
}

func (s *Server) put(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	if r.URL.Query().Has("repair") {
		ctx = files.ForRepair(ctx)
	}
	size, err := number(r, "size")
	if err == nil {
		size, err = s.Files.Put(ctx, keyOf(r), r.Body, size)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(size)
}

func (s *Server) get(w http.ResponseWriter, r *http.Request) error {
	offset, badOffset := number(r, "offset")
	length, badLength := number(r, "length")
	if err := errors.Join(badOffset, badLength); err != nil {
		return err
	}
	body, err := s.Files.Get(r.Context(), keyOf(r), offset, length)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(w, body)
	abortOn(err)
	return nil
}

func (s *Server) delete(_ http.ResponseWriter, r *http.Request) error {
	return s.Files.Delete(r.Context(), keyOf(r))
}

func (s *Server) stat(w http.ResponseWriter, r *http.Request) error {
	info, err := s.Files.Stat(r.Context(), keyOf(r))
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(info)
}

func (s *Server) list(w http.ResponseWriter, r *http.Request) error {
	out := json.NewEncoder(w)
	abortOn(s.Files.List(r.Context(), keyOf(r), func(info objectstore.Info) error { return out.Encode(info) }))
	return nil
}

func (s *Server) space(w http.ResponseWriter, r *http.Request) error {
	size, free, err := s.Files.Space()
	if blobSize, absent := number(r, "size"); absent == nil {
		size, free, err = s.Files.SpaceFor(keyOf(r), blobSize)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(Space{size, free})
}

func (s *Server) sync(_ http.ResponseWriter, r *http.Request) error {
	id, err := strconv.ParseUint(r.URL.Query().Get("volume"), 10, 32)
	if err != nil {
		return err
	}
	return s.SyncVolume(uint32(id))
}
