package tasks

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

func TestRun_NotStarted(t *testing.T) {
	early := func(err error) error { return fmt.Errorf("%w: %w", aws.ErrNotDispatched, err) }
	const (
		child = `{"StateMachineArn":"` + testMachine + `"}`
		model = `{"ModelId":"m","Body":{},"Output":{"S3Uri":"s3://b/k"}}`
	)
	for name, c := range map[string]struct {
		integration, parameters, operation string
		err                                error
		want                               bool
	}{
		"no role records": {"dynamodb:getItem", `{}`, "GetItem", early(kvsync.ErrUnavailable), true},
		"no policies":     {"dynamodb:getItem", `{}`, "GetItem", early(aws.Unavailable("x")), true},
		"after a lookup":  {"states:startExecution.sync", child, "StartExecution", early(kvsync.ErrUnavailable), true},
		"not trusted":     {"dynamodb:getItem", `{}`, "GetItem", early(stsapi.ErrNotTrusted), false},
		"another fault":   {"dynamodb:getItem", `{}`, "GetItem", early(errors.New("bug")), false},
		"in the service":  {"dynamodb:getItem", `{}`, "GetItem", aws.Unavailable("x"), false},
		"after an effect": {"bedrock:invokeModel", model, "PutObject", early(kvsync.ErrUnavailable), false},
	} {
		responses := map[string]any{"DescribeStateMachine": `{"type":"STANDARD"}`, "InvokeModel": `{}`}
		responses[c.operation] = c.err
		r := newRig(t, responses)
		result := r.run(c.integration, c.parameters)
		assert.Equal(t, c.operation, r.last().operation, name)
		assert.NotNil(t, result.Failure, name)
		assert.Equal(t, c.want, result.NotStarted, name)
	}
}
