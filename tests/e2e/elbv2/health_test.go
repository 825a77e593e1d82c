package elbv2

import (
	"fmt"
	"net/http"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

func health(s *site) {
	t := s.T
	const url = "http://web.test:8004/"
	good, sick, dead, mute := s.target("good", 0), s.target("sick", 1), s.target("dead", 0), s.target("mute", 0)
	var status atomic.Int32
	status.Store(http.StatusOK)
	sick.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })
	mute.HandleFunc("/health", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	group, onlySick, onlyDead := s.group(good, sick, dead), s.group(sick), s.group(dead)
	s.AwaitHealth(group, "Target.NotInUse")
	listener := s.listen("HTTP", 8004, elblab.Forward(group))
	s.Rule(listener, 1, elblab.Forward(onlySick), elblab.Path("/sick"))
	s.Rule(listener, 2, elblab.Forward(onlyDead), elblab.Path("/dead"))
	s.AwaitHealth(group, "healthy")
	web := s.client(s.web.Addresses[0])
	assert.Len(t, web.count(30, url), 3)

	s.Register(group, mute.TargetDescription)
	status.Store(http.StatusInternalServerError)
	require.NoError(t, dead.server.Close())
	began := time.Now()
	s.AwaitHealth(group, "Target.FailedHealthChecks", dead.TargetDescription)
	s.AwaitHealth(group, "Target.ResponseCodeMismatch", sick.TargetDescription)
	slack := 20 * time.Second // beside the other tests of CI
	if testkit.Full() {
		slack = 5 * time.Second // a heartbeat, which reports it
	}
	assert.Less(t, time.Since(began), 2*5*time.Second+slack, "two checks 5 s apart")
	t.Log("out of service after", time.Since(began))
	for _, address := range s.web.Addresses {
		assert.Equal(t, map[string]int{"200 good": 30}, s.client(address).count(30, url))
	}
	s.AwaitHealth(onlySick, "unhealthy")
	s.AwaitHealth(onlyDead, "unhealthy")
	assert.Equal(t, "200 sick", web.do(url+"sick").text, "a group without a healthy target fails open")
	assert.Equal(t, http.StatusBadGateway, web.do(url+"dead").StatusCode)
	s.AwaitHealth(group, "Target.Timeout", mute.TargetDescription)

	arrived, release, done := make(chan struct{}), make(chan struct{}), make(chan string, 1)
	good.HandleFunc("/long", func(w http.ResponseWriter, _ *http.Request) {
		close(arrived)
		<-release
		fmt.Fprint(w, "finished")
	})
	go func() { done <- web.do(url + "long").text }()
	select {
	case <-arrived:
	case got := <-done:
		t.Fatal(got)
	}
	s.Deregister(group, good.TargetDescription)
	s.AwaitHealth(group, "draining", good.TargetDescription)
	s.setGroup(group, "deregistration_delay.timeout_seconds=0")
	s.Deregister(group, sick.TargetDescription, dead.TargetDescription, mute.TargetDescription)
	s.AwaitHealth(group, "Target.NotRegistered", sick.TargetDescription)
	assert.Equal(t, "503 ", web.do(url).text, "a target that drains gets nothing new")
	close(release)
	assert.Equal(t, "200 finished", <-done)
}

func instances(s *site) {
	image := tinyimage.Archive(s.T, tinyimage.File{Path: "/www/index.html", Content: "instance"},
		tinyimage.File{Path: "/etc/boot.d/web", Content: "#!/bin/sh\nexec busybox httpd -f -h /www\n"})
	r := s.Node.Spinifex("images", "import", image, "--name", "tiny")
	require.Zero(s.T, r.Status, r.Stderr)
	ids := []*string{elblab.Try(s.EC2.RunInstances(&ec2.RunInstancesInput{
		ImageId: new(regexp.MustCompile(`ami-\w+`).FindString(r.Stdout)), InstanceType: new("t3.nano"),
		MinCount: new(int64(1)), MaxCount: new(int64(1)), SubnetId: s.Subnets[0], SecurityGroupIds: []*string{s.Behind},
	})).Must(s.T).Instances[0].InstanceId}
	group, instance := s.Group(elbv2.CreateTargetGroupInput{TargetType: new("instance")}), &elbv2.TargetDescription{Id: ids[0]}
	machinelab.Await(s.T, func() (bool, string) { // until it runs
		_, err := s.ELB.RegisterTargets(&elbv2.RegisterTargetsInput{TargetGroupArn: group, Targets: []*elbv2.TargetDescription{instance}})
		return err == nil, fmt.Sprint(err)
	})
	s.listen("HTTP", 8005, elblab.Forward(group))
	s.await(s.web.Addresses, "http://web.test:8005/", "200 instance")
	s.ok(s.EC2.StopInstances(&ec2.StopInstancesInput{InstanceIds: ids, Force: new(true)}))
	s.AwaitHealth(group, "Target.InvalidState", instance)
	s.await(s.web.Addresses, "http://web.test:8005/", "503 ")
	s.ok(s.EC2.TerminateInstances(&ec2.TerminateInstancesInput{InstanceIds: ids}))
	s.AwaitHealth(group, "Target.NotRegistered", instance)
}
