package elbv2

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	lambda "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	// fetchers is how many requests for invocations wait at an appliance that has functions.
	fetchers = 2
	// fetchRetry is the pause after one has failed.
	fetchRetry = 500 * time.Millisecond
)

// noteAssignment tells serveFunctions what the appliance is to serve.
func (l *link) noteAssignment(want *assignment) {
	l.assigned.Store(want)
	if want.config.HasFunctions() {
		select {
		case l.functionsWanted <- struct{}{}:
		default:
		}
	}
}

// serveFunctions invokes functions for the appliance whenever its configuration has any, until ctx ends.
func (l *link) serveFunctions(ctx context.Context) {
	var invocations sync.WaitGroup
	defer invocations.Wait()
	// An appliance faces the internet, so its own limit is not relied on.
	slots := make(chan struct{}, dataplane.MaxInvocations+fetchers)
	fetchAll := func() {
		for ctx.Err() == nil && l.assigned.Load().config.HasFunctions() {
			slots <- struct{}{}
			invocation := l.fetchInvocation(ctx)
			invocations.Go(func() {
				defer func() { <-slots }()
				if invocation != nil {
					l.answerInvocation(ctx, invocation)
				}
			})
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.functionsWanted:
		}
		var fetching sync.WaitGroup
		for range fetchers {
			fetching.Go(fetchAll)
		}
		fetching.Wait()
	}
}

// fetchInvocation returns nil if there is none for now.
func (l *link) fetchInvocation(ctx context.Context) *dataplane.Invocation {
	asked := time.Now()
	response, err := l.client.Do(ctx, http.MethodGet, dataplane.InvocationsPath, nil)
	invocation := &dataplane.Invocation{}
	if err == nil && json.Unmarshal(response, invocation) == nil {
		return invocation
	}
	select { // the link reports an outage
	case <-ctx.Done():
	case <-time.After(fetchRetry - time.Since(asked)):
	}
	return nil
}

// answerInvocation takes the function from the link's own configuration, so that an appliance cannot choose another.
func (l *link) answerInvocation(ctx context.Context, invocation *dataplane.Invocation) {
	want := l.assigned.Load()
	var payload []byte
	if g := want.config.FunctionGroup(invocation.Group); g != nil {
		in := &lambda.InvocationRequest{FunctionName: new(g.Function.ARN), Payload: invocation.Event}
		out, err := l.s.invokeFunction(ctx, want.balancer.Account, g.ARN, in)
		if err != nil {
			l.log.Debug("cannot invoke a target function", "group", g.ARN, "error", err)
		} else if resource.Value(out.FunctionError) == "" && len(out.Payload) <= dataplane.MaxFunctionPayload {
			payload = out.Payload
		}
	}
	path := dataplane.InvocationsPath + url.PathEscape(invocation.ID)
	if _, err := l.client.Do(ctx, http.MethodPost, path, payload); err != nil {
		l.log.Debug("cannot return a function's response", "balancer", want.balancer.ARN, "error", err)
	}
}
