package elbv2

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/aws/aws-sdk-go/service/route53"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// httpsExample runs the commands of the manual's section on HTTPS.
func httpsExample(s *site) {
	const name = "secure.test" // another subtest has the manual's
	page := elblab.Try(os.ReadFile("../../../docs/services/load-balancers.md")).Must(s.T)
	example := regexp.MustCompile("(?s)## HTTPS\n.*?```\n(.*?)```").FindSubmatch(page)
	require.NotNil(s.T, example)
	group := s.group(s.target("hello", 0))
	zone := elblab.Try(route53.New(s.Node.Session()).CreateHostedZone(&route53.CreateHostedZoneInput{
		Name: new(name), CallerReference: new(name),
	})).Must(s.T).HostedZone

	setUp := fmt.Sprintf(`set -e; cd %s; zone=%s lb=%s group=%s
		aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }
		curl() { command curl -fsS --noproxy '*' --resolve %s:443:%s "$@"; }
		`, s.T.TempDir(), *zone.Id, *s.web.LoadBalancerArn, *group, name, s.web.Addresses[0])
	r := s.Node.Shell(setUp + strings.ReplaceAll(string(example[1]), "shop.test", name))
	require.Zero(s.T, r.Status, r.Stderr)
	assert.True(s.T, strings.HasSuffix(r.Stdout, "hello"), r.Stdout)
	assert.Subset(s.T, s.web.Addresses, s.Node.Dig(name))
	listener := regexp.MustCompile(`arn:\S+:listener/[\w/-]+`).FindString(r.Stdout)
	s.ok(s.ELB.DeleteListener(&elbv2.DeleteListenerInput{ListenerArn: &listener}))
}

// idleConnections checks that a target sees an orderly end of a connection that the balancer no longer needs.
func idleConnections(s *site) {
	ended := make(chan error, 1)
	backend := s.target("idle", 0)
	backend.HandleFunc("/once", func(w http.ResponseWriter, _ *http.Request) {
		conn, requests, err := http.NewResponseController(w).Hijack()
		if err == nil {
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(machinelab.Patience))
			fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nonce")
			_, err = requests.ReadByte()
		}
		ended <- err
	})
	s.setBalancer(s.web, "idle_timeout.timeout_seconds=2")
	defer s.setBalancer(s.web, "idle_timeout.timeout_seconds=60")
	s.listen("HTTP", 8018, elblab.Forward(s.group(backend)))
	s.await(s.web.Addresses, "http://web.test:8018/", "200 idle")
	require.Equal(s.T, "200 once", s.client(s.web.Addresses[0]).do("http://web.test:8018/once").text)
	assert.Equal(s.T, io.EOF, <-ended)
	reuse := machinelab.Shell(s.T, s.Node, s.web.Machines[0].Spec.Name, "cat /proc/sys/net/ipv4/tcp_tw_reuse")
	assert.Equal(s.T, "1", strings.TrimSpace(reuse))
}
