package stepfunctions

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/sfn"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/internal/tablelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestOwners_TaskWaitsForMajority uses synchronous executions, because they reach their task without the store.
func TestOwners_TaskWaitsForMajority(t *testing.T) {
	testkit.RequireFull(t)
	const (
		executions = 20 // so that every node has some
		outage     = 25 * time.Second
		// mark creates an activity whose name shows how far an execution is.
		mark = `"Type":"Task","Resource":"arn:aws:states:::aws-sdk:sfn:createActivity",
			"Parameters":{"Name.$":"States.Format('%s-{}', $$.Execution.Name)"}` + withRetry
		withoutRetry = `"Type":"Task","Resource":"arn:aws:states:::aws-sdk:sts:getCallerIdentity","Parameters":{}`
	)
	c := tablelab.New(t, binary, "states", 0).Form()
	a := setUp(t, c.Nodes[0])
	machine := a.create("patient", express,
		workflow(fmt.Sprintf(mark, "begun"), `"Type":"Wait","Seconds":8`, withoutRetry, fmt.Sprintf(mark, "ended")))
	c.AwaitCopies()

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	once := sfn.New(a.session, aws.NewConfig().WithMaxRetries(0))
	for i := range executions {
		in := &sfn.StartSyncExecutionInput{StateMachineArn: &machine, Name: new(strconv.Itoa(i))}
		clients.Go(func() { _, _ = once.StartSyncExecutionWithContext(ctx, in) }) // the outage may lose the response
	}
	a.awaitActivities("begun-", executions)
	c.Nodes[1].Freeze()
	c.Nodes[2].Freeze()
	<-time.After(outage)
	c.Nodes[1].Thaw()
	c.Nodes[2].Thaw()
	a.awaitActivities("ended-", executions)
	assert.Contains(t, c.Nodes[0].Output(), "cannot start a task during an outage")
}

func (a *account) awaitActivities(prefix string, want int) {
	a.t.Helper()
	testkit.Eventually(a.t, patience, func() (bool, string) {
		out, err := a.states.ListActivities(&sfn.ListActivitiesInput{})
		found := 0
		for _, activity := range out.Activities {
			if strings.HasPrefix(*activity.Name, prefix) {
				found++
			}
		}
		return found == want, fmt.Sprintf("%d of %d activities begin with %s: %v", found, want, prefix, err)
	})
}
