package scaling

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/autoscaling"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// traffic sends requests at a rate that can change, whatever their latency.
type traffic struct {
	interval atomic.Int64
	sent     atomic.Int64
	mu       sync.Mutex
	failures []string
}

func (tr *traffic) setRate(perSecond int64) { tr.interval.Store(int64(time.Second) / perSecond) }

// start sends to the addresses in turn, until stop is called.
func (tr *traffic) start(addresses []string) (stop func()) {
	client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{}}
	done := make(chan struct{})
	var requests sync.WaitGroup
	requests.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Duration(tr.interval.Load())):
			}
			address := addresses[int(tr.sent.Add(1))%len(addresses)]
			requests.Go(func() {
				if err := get(client, address); err != nil {
					tr.mu.Lock()
					defer tr.mu.Unlock()
					tr.failures = append(tr.failures, fmt.Sprint(time.Now().Format(time.TimeOnly), " ", err))
				}
			})
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		requests.Wait()
		client.CloseIdleConnections()
	})
}

func get(client *http.Client, address string) error {
	response, err := client.Get("http://" + address + "/")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && string(body) != "instance" {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

func TestLoad_GroupGrowsAndShrinks(t *testing.T) {
	testkit.RequireFull(t)
	lab := elblab.Start(t, machinelab.Options{Binary: binary, Env: []string{"SPINIFEX_AUTOSCALING_PERIOD=2s"}})
	s := newSite(t, lab.Node, "exec busybox httpd -f -h /www", lab.Behind)
	targets := lab.Group(elbv2.CreateTargetGroupInput{TargetType: new("instance")})
	s.ok(lab.ELB.ModifyTargetGroupAttributes(&elbv2.ModifyTargetGroupAttributesInput{
		TargetGroupArn: targets,
		Attributes: []*elbv2.TargetGroupAttribute{
			{Key: new("deregistration_delay.timeout_seconds"), Value: new("5")},
		},
	}))
	balancer := lab.Balancer("web", "application")
	lab.Listener(balancer, "HTTP", 80, elblab.Forward(targets))

	group := new("web")
	in := groupInput(*group, 1, 3).SetAvailabilityZones(nil).SetTargetGroupARNs([]*string{targets})
	s.ok(s.groups.CreateAutoScalingGroup(in.SetVPCZoneIdentifier(*lab.Subnets[0] + "," + *lab.Subnets[1])))
	_, balancerLabel, _ := strings.Cut(*balancer.LoadBalancerArn, ":loadbalancer/")
	label := balancerLabel + "/" + (*targets)[strings.Index(*targets, "targetgroup/"):]
	s.track(group, &autoscaling.TargetTrackingConfiguration{
		TargetValue: new(600.0), // 10 requests a second for each instance
		PredefinedMetricSpecification: &autoscaling.PredefinedMetricSpecification{
			PredefinedMetricType: new("ALBRequestCountPerTarget"), ResourceLabel: &label,
		},
	})
	s.awaitInstances(group, 1)
	probe := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, address := range balancer.Addresses {
		machinelab.Await(t, func() (bool, string) {
			err := get(probe, address)
			return err == nil, fmt.Sprint(err)
		})
	}

	var load traffic
	load.setRate(40)
	stop := load.start(balancer.Addresses)
	defer stop()
	began := time.Now()
	s.awaitInstances(group, 3)
	lab.AwaitHealth(targets, "healthy")
	grew := time.Now()

	load.setRate(5)
	s.awaitInstances(group, 1)
	stop()
	t.Logf("grew in %s and shrank in %s, under %d requests", grew.Sub(began), time.Since(grew), load.sent.Load())
	assert.Empty(t, load.failures)
	s.deleteGroup(group)
}
