package fronts

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

func balancer(t *testing.T, s *site) {
	lab := &s.balancers
	arn := s.Deploy("target", lambdalab.Behavior{HTTP: true, If: "please-fail", Fail: "on purpose"})
	in := &elbv2.CreateTargetGroupInput{Name: new("function"), TargetType: new("lambda")}
	group := elblab.Try(lab.ELB.CreateTargetGroup(in)).Must(t).TargetGroups[0].TargetGroupArn
	target := &elbv2.TargetDescription{Id: &arn}
	_, err := lab.ELB.RegisterTargets(&elbv2.RegisterTargetsInput{
		TargetGroupArn: group, Targets: []*elbv2.TargetDescription{target},
	})
	require.ErrorContains(t, err, "does not have permission to invoke")
	s.Permit("target", "elasticloadbalancing.amazonaws.com")
	lab.Register(group, target)

	b := lab.Balancer("web", "application")
	lab.Listener(b, "HTTP", 80, elblab.Forward(group))
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: machinelab.Patience}
	address := "http://" + b.Addresses[0] + "/"
	await := func(status int) {
		machinelab.Await(t, func() (bool, string) {
			response, err := client.Get(address)
			if err != nil {
				return false, err.Error()
			}
			defer response.Body.Close()
			return response.StatusCode == status, response.Status
		})
	}
	await(http.StatusOK)
	lab.AwaitHealth(group, "Target.HealthCheckDisabled")

	var event struct {
		Path, Body                     string
		Headers, QueryStringParameters map[string]string
		RequestContext                 struct {
			ELB struct{ TargetGroupARN string }
		}
	}
	send(t, client, newRequest(t, "POST", address+"a%20b?x=1&x=%32", "{}")).decodeEvent(t, &event)
	assert.Equal(t, "/a%20b", event.Path)
	assert.Equal(t, "{}", event.Body)
	assert.Equal(t, map[string]string{"x": "%32"}, event.QueryStringParameters)
	assert.Equal(t, machinelab.Router, event.Headers["x-forwarded-for"])
	assert.Equal(t, *group, event.RequestContext.ELB.TargetGroupARN)

	var clients sync.WaitGroup
	for body, status := range map[string]int{
		"a":           http.StatusOK,
		"please-fail": http.StatusBadGateway,
		// The echo contains the body, so the response is too large.
		strings.Repeat("x", 1<<20): http.StatusBadGateway,
	} {
		r := newRequest(t, "POST", address, body)
		clients.Go(func() {
			if response, err := client.Do(r); assert.NoError(t, err) {
				assert.Equal(t, status, response.StatusCode, "%.20s", body)
				assert.NoError(t, response.Body.Close())
			}
		})
	}
	clients.Wait()

	elblab.Try(lab.ELB.ModifyTargetGroup(&elbv2.ModifyTargetGroupInput{
		TargetGroupArn: group, HealthCheckEnabled: aws.Bool(true),
	})).Must(t)
	lab.AwaitHealth(group, "healthy")
	lab.Deregister(group, target)
	await(http.StatusServiceUnavailable)
}
