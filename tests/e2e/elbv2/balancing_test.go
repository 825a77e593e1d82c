package elbv2

import (
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// silentTargets has three targets of four drop connections while they count as healthy, as after the loss of their host.
func silentTargets(s *site) {
	narrow := elblab.Try(s.EC2.CreateSecurityGroup(&ec2.CreateSecurityGroupInput{GroupName: new("narrow"), Description: new("one port"),
		VpcId: s.VPC})).Must(s.T).GroupId
	s.guests = []*elblab.Guest{s.Guest(0, narrow)}
	open := s.target("open", 0)
	s.ok(s.EC2.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{GroupId: narrow, IpProtocol: new("tcp"),
		FromPort: open.Port, ToPort: open.Port, CidrIp: new("10.0.0.0/16")}))
	group := s.Group(elbv2.CreateTargetGroupInput{HealthCheckPort: new(fmt.Sprint(*open.Port))}, open.TargetDescription)
	for port := range int64(3) {
		s.Register(group, &elbv2.TargetDescription{Id: open.Id, Port: new(1 + port)})
	}
	s.listen("HTTP", 8010, elblab.Forward(group))
	s.AwaitHealth(group, "healthy")
	s.await(s.web.Addresses[:1], "http://web.test:8010/", "200 open")
	assert.Equal(s.T, map[string]int{"200 open": 2}, s.client(s.web.Addresses[0]).count(2, "http://web.test:8010/"))
}

// leastOutstanding and slowStart run alone, since a reload forgets requests and ramps.
func leastOutstanding(s *site) {
	const url, held = "http://web.test:8011/", 8
	busy, idle := s.target("busy", 0), s.target("idle", 0)
	var arrived atomic.Int32
	release := make(chan struct{})
	busy.HandleFunc("/hold", func(http.ResponseWriter, *http.Request) {
		arrived.Add(1)
		<-release
	})
	group := s.group(busy)
	s.setGroup(group, "load_balancing.algorithm.type=least_outstanding_requests")
	s.listen("HTTP", 8011, elblab.Forward(group))
	s.await(s.web.Addresses[:1], url, "200 busy")
	web := s.client(s.web.Addresses[0])
	var holding sync.WaitGroup
	defer holding.Wait()
	defer close(release)
	for range held {
		holding.Go(func() { web.do(url + "hold") })
	}
	machinelab.Await(s.T, func() (bool, string) { return arrived.Load() == held, fmt.Sprint(arrived.Load()) })
	s.Register(group, idle.TargetDescription)
	s.await(s.web.Addresses[:1], url, "200 idle")
	assert.Equal(s.T, map[string]int{"200 idle": 20}, web.count(20, url))
}

func slowStart(s *site) {
	const url = "http://web.test:8012/"
	group := s.group(s.target("warm", 0))
	listener := s.listen("HTTP", 8012, elblab.Forward(group))
	s.await(s.web.Addresses[:1], url, "200 warm")
	s.setGroup(group, "slow_start.duration_seconds=900")
	s.Rule(listener, 1, elblab.Fixed("200", "applied"), elblab.Path("/applied"))
	s.await(s.web.Addresses[:1], url+"applied", "200 applied")
	s.Register(group, s.target("cold", 0).TargetDescription)
	s.await(s.web.Addresses[:1], url, "200 cold")
	seen := s.client(s.web.Addresses[0]).count(100, url)
	assert.Greater(s.T, seen["200 warm"], 75, seen)
	assert.Positive(s.T, seen["200 cold"], seen)
}

func quotas(s *site) {
	limit := func(dimension string) {
		r := s.Node.Spinifex("quota", "set", s.Node.Account, dimension, "1", "--reason", "a test")
		require.Zero(s.T, r.Status, r.Stderr)
	}
	s.group()
	limit("elbv2.application-load-balancers")
	limit("elbv2.target-groups")
	_, err := s.ELB.CreateLoadBalancer(&elbv2.CreateLoadBalancerInput{Name: new("more"), Subnets: s.Subnets})
	assert.ErrorContains(s.T, err, elbv2.ErrCodeTooManyLoadBalancersException)
	_, err = s.ELB.CreateTargetGroup(&elbv2.CreateTargetGroupInput{Name: new("more"), Protocol: new("HTTP"), Port: new(int64(80)), VpcId: s.VPC})
	assert.ErrorContains(s.T, err, elbv2.ErrCodeTooManyTargetGroupsException)
}
