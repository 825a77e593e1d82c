package logsapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// WriteCall takes a batch to a daemon. Its callers can add events to log groups, but cannot read them.
var WriteCall = rpc.Method[Batch, rpc.None]{
	Subject:  "spinifex.logs.write",
	Route:    rpc.AnyDaemon,
	From:     []rpc.Role{rpc.Gateway, rpc.DNS, rpc.Agent},
	Request:  rpc.Gob[Batch]{},
	Response: writeResult{},
	Parallel: 32,
	Timeout:  15 * time.Second,
}

// RemoteWriter is the Writer of a process without a daemon.
type RemoteWriter struct{ RPC rpc.Endpoint }

// Write implements Writer.
func (w RemoteWriter) Write(ctx context.Context, batch Batch) error {
	var failure error
	for _, part := range batch.Split() {
		callCtx, cancel := context.WithTimeout(ctx, WriteCall.Timeout)
		_, err := WriteCall.Call(callCtx, w.RPC, part)
		cancel()
		if err == nil {
			continue
		}
		failure = fmt.Errorf("write to log group %s: %w", batch.Group, err)
		if !AtQuota(err) || batch.KeptAtQuota { // otherwise metric filters need the other parts too
			break
		}
	}
	return failure
}

// writeResult encodes success as an empty body, and a failure as an aws.Error in JSON.
type writeResult struct{}

// EncodeResult implements rpc.ResultCodec.
func (writeResult) EncodeResult(_ rpc.None, failure error) ([]byte, error) {
	if failure == nil {
		return nil, nil
	}
	awsErr, ok := errors.AsType[*aws.Error](failure)
	if !ok {
		awsErr = aws.Unavailable(failure.Error())
	}
	return json.Marshal(awsErr)
}

// DecodeResult implements rpc.ResultCodec.
func (writeResult) DecodeResult(body []byte) (rpc.None, error) {
	if len(body) == 0 {
		return rpc.None{}, nil
	}
	awsErr := &aws.Error{}
	if err := json.Unmarshal(body, awsErr); err != nil {
		return rpc.None{}, err
	}
	return rpc.None{}, awsErr
}
