//go:build linux

package netpolicy

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

// apiServer serves lists in pages, and watches without events.
type apiServer struct {
	*httptest.Server
	objects map[string][]string // JSON by resource
	down    atomic.Bool
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.down.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if r.FormValue("watch") != "" {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return
	}
	items := s.objects[path.Base(r.URL.Path)]
	first, _ := strconv.Atoi(r.FormValue("continue"))
	limit, _ := strconv.Atoi(r.FormValue("limit"))
	end, next := len(items), ""
	if first+limit < end {
		end = first + limit
		next = strconv.Itoa(end)
	}
	_, _ = fmt.Fprintf(w, `{"metadata":{"continue":%q},"items":[%s]}`, next, strings.Join(items[first:end], ","))
}

// follow enforces a policy that admits only web to db, in a cluster with further pods.
func (l *lab) follow(node Node, pods ...string) *apiServer {
	s := &apiServer{objects: map[string][]string{
		"namespaces": {`{"metadata":{"name":"shop"}}`},
		"networkpolicies": {`{"metadata":{"namespace":"shop","name":"db"},"spec":{"policyTypes":["Ingress"],
			"podSelector":{"matchLabels":{"app":"db"}},
			"ingress":[{"from":[{"podSelector":{"matchLabels":{"app":"web"}}}]}]}}`},
		"pods": append(pods, podJSON("web", "here", "10.0.1.2", ""), podJSON("db", "here", "10.0.2.2", "")),
	}}
	s.Server = httptest.NewServer(s)
	node.Name = "here"
	node.PodDevices = "veth"
	node.Pods = parse[[]netip.Addr](l.t, "[10.0.1.2, 10.0.2.2, 10.0.4.2, 10.0.5.2]")
	ctx, cancel := context.WithCancel(l.t.Context())
	var following sync.WaitGroup
	following.Go(func() { _ = l.Follow(ctx, kube.New(kube.Config{Server: s.URL}), node) })
	l.t.Cleanup(func() {
		cancel()
		following.Wait()
		s.Close()
	})
	l.awaitEnforcing(true)
	return s
}

// podJSON returns a pod whose label app is its name up to a hyphen.
func podJSON(name, node, address, annotation string) string {
	app, _, _ := strings.Cut(name, "-")
	return fmt.Sprintf(`{"metadata":{"namespace":"shop","name":%q,"uid":"uid-%[1]s","labels":{"app":%q},
		"annotations":{"note":"%s"}},"spec":{"nodeName":%q},"status":{"podIP":%q}}`,
		name, app, annotation, node, address)
}

func (l *lab) awaitEnforcing(want bool) {
	testkit.Eventually(l.t, time.Minute, func() (bool, string) {
		err := l.Err()
		return (err == nil) == want, fmt.Sprint(err)
	})
}

func TestFollow_LargeAnnotations(t *testing.T) {
	t.Parallel()
	count := 1_600 // more annotations than a mirror can keep
	if testkit.IncludeFull(t, "TenTimesAsMany") {
		count *= 10
	}
	annotation := strings.Repeat("x", 11<<10)
	var pods []string
	for i := range count {
		address := fmt.Sprintf("10.1.%d.%d", i/100, i%100*2)
		pods = append(pods, podJSON(fmt.Sprint("web-", i), "there", address, annotation))
	}
	l := newLab(t)
	l.follow(Node{}, pods...)
	l.expect("web db tcp 80", "far db tcp 80")
}

func TestFollow_NewPodsFailClosed(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	server := l.follow(Node{})
	server.down.Store(true)
	server.CloseClientConnections()
	l.awaitEnforcing(false)
	l.plug("new", 5)
	l.expect("web db tcp 80, db far tcp 80, node web tcp 80",
		"far db tcp 80, new far tcp 80, far new tcp 80, new node udp 53")
	server.down.Store(false)
	l.awaitEnforcing(true)
	l.expect("new far tcp 80, far new tcp 80", "")
}

func TestFollow_AddressFromLease(t *testing.T) {
	t.Parallel()
	l, dir := newLab(t), t.TempDir()
	leases := func() map[string]netip.Addr { return ReadLeases(dir, dir, "vpc") }
	l.follow(Node{Leases: leases}, podJSON("db-starting", "here", "", ""))
	l.expect("", "web unassigned tcp 80")

	require.NoError(t, os.Mkdir(filepath.Join(dir, "vpc"), 0o700))
	for name, text := range map[string]string{
		"vpc/10.0.4.2":     "sandbox\r\neth0",
		"vpc-sandbox-eth0": `{"cniArgs":[["IgnoreUnknown","1"],["K8S_POD_UID","uid-db-starting"]]}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return l.spaces["web"].Hears(netlab.Probe{Protocol: "tcp", To: "10.0.4.2", Port: 80}), "closed"
	})
	l.expect("", "far unassigned tcp 80")

	// The sandbox is re-created with another address, twice, and the API server has no event for that.
	moveLease := func(from, to string, wantOpen bool) {
		require.NoError(t, os.Rename(filepath.Join(dir, "vpc", from), filepath.Join(dir, "vpc", to)))
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			open := l.spaces["far"].Hears(netlab.Probe{Protocol: "tcp", To: "10.0.4.2", Port: 80})
			return open == wantOpen, "the pod's rules have not moved to " + to
		})
	}
	moveLease("10.0.4.2", "10.0.5.2", true)
	moveLease("10.0.5.2", "10.0.4.2", false)
}
