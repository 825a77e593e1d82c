package async

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqstest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
)

func failure() *lambdaapi.Result {
	return &lambdaapi.Result{FunctionError: "Unhandled", Payload: []byte(`{"errorMessage":"boom"}`)}
}

func TestEvent_RetriesAndThenReports(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.respond = func(string, int) (*lambdaapi.Result, error) { return failure(), nil }
		r.sendEvent("f", "id")
		r.advance(time.Hour)
		assert.Equal(t, []string{"id@0s", "id@1m0s", "id@3m0s"}, r.invocations())
		assert.Empty(t, r.messages("success"))
		require.Len(t, r.messages("failure"), 1)
		assert.JSONEq(t, `{"version":"1.0","timestamp":"2000-01-01T00:03:00.000Z",
			"requestContext":{"requestId":"id","condition":"RetriesExhausted","approximateInvokeCount":3,
				"functionArn":"arn:aws:lambda:us-east-1:111111111111:function:f:$LATEST"},
			"requestPayload":{"n":1},
			"responseContext":{"statusCode":200,"executedVersion":"$LATEST","functionError":"Unhandled"},
			"responsePayload":{"errorMessage":"boom"}}`, *r.messages("failure")[0].MessageBody)
		require.Len(t, r.messages("dead"), 1)
		dead := r.messages("dead")[0]
		assert.Equal(t, `{"n":1}`, *dead.MessageBody)
		for name, want := range map[string]string{"RequestID": "id", "ErrorCode": "200", "ErrorMessage": "boom"} {
			assert.Equal(t, want, *dead.MessageAttributes[name].StringValue)
		}
		assert.Empty(t, r.work.Pending(eventQueue))
	})
}

func TestEvent_ThrottlesAndOutagesUseNoRetries(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.respond = func(_ string, call int) (*lambdaapi.Result, error) {
			switch {
			case call <= 3:
				return nil, aws.Errorf(api.CodeTooManyRequestsException, "Rate Exceeded.")
			case call <= 6:
				return nil, aws.Unavailable("no node")
			case call <= 8:
				return failure(), nil
			}
			return &lambdaapi.Result{Payload: []byte("not JSON")}, nil
		}
		r.sendEvent("f", "id")
		r.advance(time.Hour)
		require.Len(t, r.messages("success"), 1)
		assert.Contains(t, *r.messages("success")[0].MessageBody, `"condition":"Success","approximateInvokeCount":3`)
		assert.Contains(t, *r.messages("success")[0].MessageBody, `"responsePayload":"not JSON"`)
		assert.Empty(t, r.messages("dead"))
	})
}

func TestEvent_Expires(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.respond = func(string, int) (*lambdaapi.Result, error) { return nil, aws.Unavailable("no node") }
		r.sendEvent("f", "id")
		r.advance(59 * time.Minute)
		assert.Contains(t, r.problems(), "cannot invoke the function")
		assert.Empty(t, r.messages("failure"))
		r.advance(62 * time.Second)
		require.Len(t, r.messages("failure"), 1)
		assert.Contains(t, *r.messages("failure")[0].MessageBody, `"EventAgeExceeded","approximateInvokeCount":0`)
	})
}

func TestEvent_ZeroReservedConcurrency(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.reserved = new(0)
		r.sendEvent("f", "id")
		r.advance(time.Second)
		assert.Empty(t, r.invocations())
		require.Len(t, r.messages("dead"), 1)
		assert.Equal(t, "429", *r.messages("dead")[0].MessageAttributes["ErrorCode"].StringValue)
	})
}

func TestEvent_WaitsForReservedConcurrency(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.reserved = new(1)
		r.respond = func(string, int) (*lambdaapi.Result, error) {
			<-time.After(time.Second)
			return &lambdaapi.Result{}, nil
		}
		for range 3 {
			r.sendEvent("f", "id")
		}
		r.advance(time.Minute)
		assert.Equal(t, []string{"id@0s", "id@1s", "id@2s"}, r.invocations())
	})
}

func TestEvent_WaitingEventsObeyANewReservation(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.reserved = new(1)
		r.respond = func(string, int) (*lambdaapi.Result, error) {
			<-time.After(2 * time.Second)
			return &lambdaapi.Result{}, nil
		}
		for i := range 3 {
			r.sendEvent("f", fmt.Sprint(i))
		}
		r.advance(time.Second)
		r.set(func() { r.reserved = new(0) })
		r.advance(time.Minute)
		assert.Len(t, r.invocations(), 1)
		assert.Len(t, r.messages("dead"), 2)
	})
}

func TestEvent_SlowFunctionLeavesHandlers(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.respond = func(function string, _ int) (*lambdaapi.Result, error) {
			if function == "slow" {
				<-time.After(time.Minute)
			}
			return &lambdaapi.Result{}, nil
		}
		const events = 2 * sqstest.Share
		for i := range events {
			r.sendEvent("slow", fmt.Sprint(i))
		}
		r.advance(10 * time.Second)
		assert.Len(t, r.invocations(), sqstest.Share/2)
		r.sendEvent("fast", "fast")
		r.advance(time.Second)
		assert.Contains(t, r.invocations(), "fast@10s")
		r.advance(time.Hour)
		assert.Len(t, r.messages("success"), events+1)
		assert.Empty(t, r.gate.lanes)
	})
}

func TestEvent_StaysUntilItsReportsAreStored(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.respond = func(_ string, call int) (*lambdaapi.Result, error) {
			if call == 1 {
				r.work.Fail(sqsapi.ErrUnavailable)
			}
			return &lambdaapi.Result{}, nil
		}
		r.sendEvent("f", "id")
		r.advance(2 * time.Minute)
		assert.Len(t, r.work.Pending(eventQueue), 1)
		r.work.Fail(nil)
		r.advance(10 * time.Minute)
		assert.Len(t, r.messages("success"), 1)
	})
}

func TestEvent_DeletedFunction(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.respond = func(string, int) (*lambdaapi.Result, error) { return failure(), nil }
		r.sendEvent("f", "id")
		r.advance(time.Second)
		r.set(func() { r.deleted = true })
		r.advance(2 * time.Minute)
		assert.Len(t, r.invocations(), 1)
		assert.Empty(t, r.work.Pending(eventQueue))
	})
}

func TestReport_RetriesOutagesButNotRefusals(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.sendErr = aws.Unavailable("down")
		r.sendEvent("f", "first")
		r.advance(time.Hour)
		r.set(func() { r.sendErr = nil })
		r.advance(maxBackoff)
		assert.Len(t, r.messages("success"), 1)
		assert.Len(t, r.invocations(), 1)

		r.set(func() { r.sendErr = aws.Errorf("AccessDenied", "no") })
		r.sendEvent("f", "second")
		r.advance(time.Second)
		assert.Empty(t, r.work.Pending(reportQueue))
		assert.Contains(t, r.problems(), queuePrefix+"success: AccessDenied")
	})
}

func TestEnqueue_Errors(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		largest := []byte(`"` + strings.Repeat("<", maxEventBytes-2) + `"`)
		require.NoError(t, r.tryEvent("f", "", largest))
		r.advance(time.Second)
		assert.Len(t, r.messages("success"), 1)
		assert.ErrorContains(t, r.tryEvent("f", "", append(largest, ' ')), api.CodeRequestTooLargeException)
		r.work.Fail(&sqsapi.FullError{})
		assert.ErrorContains(t, r.tryEvent("f", "", nil), api.CodeTooManyRequestsException)
		assert.ErrorContains(t, r.tryEvent("f", "", nil), "sqs.delivery-bytes")
		r.work.Fail(sqsapi.ErrUnavailable)
		assert.ErrorContains(t, r.tryEvent("f", "", nil), "ServiceUnavailable")
	})
}
