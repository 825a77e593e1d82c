package elbv2

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// strictClient speaks HTTP/1.1 on one connection until it is told to close it. Unlike net/http it never tries again.
type strictClient struct {
	dial   func() (net.Conn, error)
	conn   net.Conn
	reader *bufio.Reader
}

func (c *strictClient) get(path string) string {
	if c.conn == nil {
		conn, err := c.dial()
		if err != nil {
			return err.Error()
		}
		c.conn, c.reader = conn, bufio.NewReader(conn)
	}
	_ = c.conn.SetDeadline(time.Now().Add(30 * time.Second))
	fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: web.test\r\n\r\n", path)
	response, err := http.ReadResponse(c.reader, nil)
	var body []byte
	if err == nil {
		body, err = io.ReadAll(response.Body)
	}
	if err != nil || response.Close {
		c.close()
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

func (c *strictClient) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// load counts the replies to clients that ask without a pause.
type load struct {
	running sync.WaitGroup
	stopped atomic.Bool
	sent    atomic.Int64
	mu      sync.Mutex
	replies map[string]int
}

func (l *load) add(request func() string) {
	l.running.Go(func() {
		for !l.stopped.Load() {
			got := request()
			l.sent.Add(1)
			l.mu.Lock()
			l.replies[got]++
			l.mu.Unlock()
		}
	})
}

func (l *load) stop() {
	l.stopped.Store(true)
	l.running.Wait()
}

func (s *site) strictClient(address string, config *tls.Config) *strictClient {
	c := &strictClient{dial: func() (net.Conn, error) {
		if config != nil {
			return tls.Dial("tcp", address+":8443", config)
		}
		return net.Dial("tcp", address+":8080")
	}}
	s.T.Cleanup(c.close)
	return c
}

// startLoad has in each zone connections that are kept, connections for one request, TLS, and a sticky HTTP/2 session.
func (s *site) startLoad() *load {
	l := &load{replies: map[string]int{}}
	for _, address := range s.web.Addresses {
		for _, config := range []*tls.Config{nil, nil, {ServerName: "web.test", RootCAs: s.roots}} {
			kept := s.strictClient(address, config)
			l.add(func() string { return kept.get("/") })
		}
		brief := s.strictClient(address, nil)
		l.add(func() string {
			defer brief.close()
			return brief.get("/")
		})
		session := s.client(address)
		session.Jar, session.transport.DisableKeepAlives = elblab.Try(cookiejar.New(nil)).Must(s.T), false
		first := session.do("https://web.test:8443/sticky").text
		l.add(func() string {
			if got := session.do("https://web.test:8443/sticky").text; got != first {
				return "the session went from " + first + " to " + got
			}
			return first
		})
	}
	return l
}

func changesUnderLoad(s *site) {
	t := s.T
	requests, rounds := int64(3000), 16
	if testkit.Full() {
		requests, rounds = 100_000, 100
	}
	a, b, c := s.target("a", 0), s.target("b", 1), s.target("c", 0)
	groups, sticky := []*string{s.group(a), s.group(b)}, s.group(a, b)
	s.setGroup(sticky, "stickiness.enabled=true")
	certificates := []*elbv2.Certificate{s.certificate("web.test", nil), s.certificate("web.test", nil)}
	plain := s.listen("HTTP", 8080, weighted(false, groups, 1, 1))
	secure := s.listen("HTTPS", 8443, weighted(false, groups, 1, 1), certificates[0])
	rule := s.Rule(plain, 1, elblab.Fixed("200", "start"), elblab.Path("/round"))
	s.Rule(secure, 1, elblab.Forward(sticky), elblab.Path("/sticky"))
	for _, g := range append(groups, sticky) {
		s.AwaitHealth(g, "healthy")
	}
	var round int
	change := func() { // all that needs no reload
		s.ok(s.ELB.ModifyListener(&elbv2.ModifyListenerInput{ListenerArn: plain, DefaultActions: weighted(false, groups, int64(round%5), 2)}))
		s.ok(s.ELB.ModifyListener(&elbv2.ModifyListenerInput{ListenerArn: secure, Certificates: certificates[round%2:][:1]}))
		if round%4 == 1 {
			s.Register(groups[1], c.TargetDescription)
		} else if round%4 == 3 {
			s.Deregister(groups[1], c.TargetDescription)
		}
	}
	setRule := func(body string) {
		s.ok(s.ELB.ModifyRule(&elbv2.ModifyRuleInput{RuleArn: rule, Actions: elblab.Fixed("200", body)}))
	}
	l := s.startLoad()
	defer l.stop()

	round++
	before := s.worker()
	change()
	s.await(s.web.Addresses, "http://web.test:8080/", "200 c")
	assert.Equal(t, before, s.worker(), "weights, certificates and targets change without a reload")

	idle := s.strictClient(s.web.Addresses[0], nil)
	require.Equal(t, "200 start", idle.get("/round"))
	for _, body := range []string{"reloaded", "again"} {
		setRule(body)
		s.await(s.web.Addresses, "http://web.test:8080/round", "200 "+body)
	}
	assert.Equal(t, "200 again", idle.get("/round"), "an idle connection outlives reloads, and gets the new rules")

	began, tick := time.Now(), time.NewTicker(200*time.Millisecond)
	defer tick.Stop()
	for l.sent.Store(0); round < rounds || l.sent.Load() < requests; round++ {
		<-tick.C
		change()
		setRule(fmt.Sprint(round))
	}
	l.stop()
	s.await(s.web.Addresses, "http://web.test:8080/round", fmt.Sprint("200 ", round-1))
	t.Logf("%d requests and %d rounds of changes in %v", l.sent.Load(), round, time.Since(began))
	assert.Equal(t, []string{"200 a", "200 b", "200 c"}, slices.Sorted(maps.Keys(l.replies)), "%v", l.replies)
	machinelab.Await(t, func() (bool, string) {
		leader := s.NodeNumber(s.leader())
		metrics := s.client(s.Hosts[leader].Addr).do("http://" + s.Nodes[leader].Telemetry + "/metrics").text
		return regexp.MustCompile(`spinifex_elbv2_requests_total\{.*app/web/.*\} \d{3}`).MatchString(metrics), "no count of requests"
	})
}

// worker names the newest HAProxy worker of the first zone.
func (s *site) worker() string {
	all := regexp.MustCompile(`New worker \(\d+\)`).FindAllString(s.console(s.web.Machines[0].Spec.Name), -1)
	require.NotEmpty(s.T, all)
	return all[len(all)-1]
}
