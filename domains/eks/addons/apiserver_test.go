package addons

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"testing"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

// apiServer has as much of Kubernetes as the controller needs: lists, watches, merge patches and finalizers.
type apiServer struct {
	net.Listener
	conns chan net.Conn
	done  chan struct{}

	mu      sync.Mutex
	objects map[[2]string]kube.Map // by resource and name
	history []change
	changed chan struct{}
	// broken is a resource that cannot be read.
	broken string
}

type change struct {
	resource string
	event    kube.Event
}

func startAPIServer(t *testing.T) (*apiServer, *kube.Client) {
	s := &apiServer{conns: make(chan net.Conn), done: make(chan struct{}), changed: make(chan struct{}), objects: map[[2]string]kube.Map{}}
	server := &http.Server{Handler: s}
	go server.Serve(s)
	t.Cleanup(func() { server.Close() })
	return s, kube.New(kube.Config{Server: "http://cluster.test", Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		select {
		case s.conns <- far:
			return near, nil
		case <-s.done:
			return nil, net.ErrClosed
		}
	}})
}

func (s *apiServer) Close() error { close(s.done); return nil }

func (s *apiServer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.conns:
		return conn, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}

func mergePatch(into, patch kube.Map) {
	for key, value := range patch {
		old, wasMap := into[key].(kube.Map)
		if part, isMap := value.(kube.Map); isMap && wasMap {
			mergePatch(old, part)
		} else if into[key] = value; value == nil {
			delete(into, key)
		}
	}
}

var resourcePath = regexp.MustCompile(`/v1(?:/namespaces/([^/]+))?/([^/]+)(?:/([^/]+))?`)

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := resourcePath.FindStringSubmatch(r.URL.Path)
	key, body := [2]string(path[2:]), kube.Map{}
	_ = json.NewDecoder(r.Body).Decode(&body)
	if r.FormValue("watch") != "" {
		s.watch(w, r, key[0])
		return
	}
	s.mu.Lock()
	var out any = s.objects[key]
	switch {
	case key[0] == s.broken:
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.Method == http.MethodPost:
		s.writeLocked(path[1], [2]string{key[0], fmt.Sprintf("%06d", len(s.history))}, body)
	case r.Method == http.MethodPatch && (s.objects[key] != nil || r.FormValue("force") != ""):
		out = s.writeLocked(path[1], key, body)
	case key[1] == "":
		var items []kube.Map
		for k, o := range s.objects {
			if k[0] == key[0] {
				items = append(items, o)
			}
		}
		out = kube.Map{"items": items, "metadata": kube.Meta{ResourceVersion: fmt.Sprint(len(s.history))}}
	case s.objects[key] == nil:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		s.writeLocked(path[1], key, kube.Map{"metadata": kube.Map{"deletionTimestamp": "2000-01-01T00:00:00Z"}})
	}
	text, _ := json.Marshal(out)
	s.mu.Unlock()
	w.Write(text)
}

func (s *apiServer) writeLocked(namespace string, key [2]string, patch kube.Map) kube.Map {
	if s.objects[key] == nil {
		s.objects[key] = kube.Map{"metadata": kube.Map{"namespace": namespace, "name": key[1], "uid": fmt.Sprintf("%06d", len(s.history))}}
	}
	object, event := s.objects[key], kube.Event{Type: "MODIFIED"}
	mergePatch(object, patch)
	meta := object["metadata"].(kube.Map)
	meta["resourceVersion"] = fmt.Sprint(len(s.history) + 1)
	if finalizers, _ := meta["finalizers"].([]any); len(finalizers) == 0 && meta["deletionTimestamp"] != nil {
		delete(s.objects, key)
		event.Type = "DELETED"
	}
	event.Object, _ = json.Marshal(object)
	s.history = append(s.history, change{key[0], event})
	close(s.changed)
	s.changed = make(chan struct{})
	return object
}

func (s *apiServer) watch(w http.ResponseWriter, r *http.Request, resource string) {
	seen, _ := strconv.Atoi(r.FormValue("resourceVersion"))
	for r.Context().Err() == nil {
		s.mu.Lock()
		changes, changed, broken := s.history[seen:], s.changed, s.broken
		s.mu.Unlock()
		if broken == resource {
			fmt.Fprintln(w, `{"type":"ERROR","object":{"code":410}}`)
			return
		}
		for _, c := range changes {
			if seen++; c.resource == resource {
				_ = json.NewEncoder(w).Encode(c.event)
			}
		}
		w.(http.Flusher).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
		}
	}
}

func (s *apiServer) setBroken(resource string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = resource
}
