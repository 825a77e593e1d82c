package ecs

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

// oracle hears from every task twice a second, by a way that no fault of these tests cuts. It knows what really runs.
type oracle struct {
	url string

	mu    sync.Mutex
	tasks map[string]sighting // by id
	twice []string
}

type sighting struct {
	run         string // random for each start of the container
	first, last time.Time
	calls       int
	command     string // for the task to run
}

func serveAtRouter(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	listener, err := net.Listen("tcp", machinelab.Router+":0")
	require.NoError(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server
}

func startOracle(t *testing.T) *oracle {
	o := &oracle{tasks: map[string]sighting{}}
	o.url = serveAtRouter(t, func(w http.ResponseWriter, r *http.Request) {
		id, run, _ := strings.Cut(r.URL.Path[1:], "/")
		o.edit(id, func(s *sighting) {
			if s.run == "" {
				s.run, s.first = run, time.Now()
			} else if s.run != run {
				o.twice = append(o.twice, id)
			}
			s.last, s.calls = time.Now(), s.calls+1
			fmt.Fprint(w, s.command)
		})
	}).URL
	return o
}

// script prints 1, 2, 3, … and at last "end". It has its task's id from the metadata endpoint.
func (o *oracle) script() string {
	return `trap 'echo end' EXIT; trap 'exit 0' TERM; run=$(cat /proc/sys/kernel/random/uuid) n=0
while :; do
  echo $((n += 1))
  [ "$id" ] || id=$(timeout 5 wget -qO- $ECS_CONTAINER_METADATA_URI_V4/task | sed 's/.*"TaskARN":"[^"]*\///; s/".*//')
  [ "$id" ] && eval "$(timeout 5 wget -qO- ` + o.url + `/$id/$run)"
  usleep 500000
done 2>/dev/null`
}

func (o *oracle) edit(id string, change func(*sighting)) sighting {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.tasks[id]
	change(&s)
	o.tasks[id] = s
	return s
}

func (o *oracle) of(id string) sighting { return o.edit(id, func(*sighting) {}) }

// known lists the tasks that have ever called.
func (o *oracle) known() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.tasks))
}

// hears waits until each task has called twice more, and checks that none has ever started twice.
func (o *oracle) hears(t *testing.T, ids ...string) {
	t.Helper()
	before := map[string]int{}
	for _, id := range ids {
		before[id] = o.of(id).calls
	}
	for _, id := range ids {
		machinelab.Await(t, func() (bool, string) { return o.of(id).calls >= before[id]+2, id + " is silent" })
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	require.Empty(t, o.twice, "these tasks ran twice")
}

// peak is the largest number of tasks that ran at the same moment, since a time.
func (o *oracle) peak(since time.Time) (most int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, a := range o.tasks {
		n := 0
		for _, b := range o.tasks {
			if a.last.After(since) && !b.first.After(a.last) && !b.last.Before(a.last) {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}
