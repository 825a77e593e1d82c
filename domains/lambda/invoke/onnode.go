package invoke

import (
	"context"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging"
)

// RunOnNode runs an invocation on one node, and returns that node's own error instead of trying another. It is for
// operators' commands: it authorizes nothing and ignores reserved concurrency. timeout is the function's.
func RunOnNode(
	ctx context.Context, conn *messaging.Conn, node string, invocation lambdaapi.Invocation, timeout time.Duration,
) (*lambdaapi.Result, error) {
	j := &job{Invocation: invocation, Timeout: timeout, UnreservedLimit: accountLimit, Origin: node}
	out, err := remote{conn, nodeAddress(node)}.run(ctx, j)
	if refused, ok := errors.AsType[*refusal](err); ok && refused.Reason == refusedUnreachable {
		return nil, aws.Unavailable("The node accepts no invocations: " + refused.Detail)
	}
	if err != nil {
		return nil, err
	}
	return &out.Result, nil
}
