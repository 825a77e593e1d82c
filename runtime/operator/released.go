package operator

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// Nothing is [rpc.None].
type Nothing = rpc.None

// Call calls [rpc.CallOwner].
func Call[Response any](
	ctx context.Context, conn *messaging.Conn, subject, owner string, request any, timeout time.Duration,
) (Response, error) {
	return rpc.CallOwner[Response](ctx, conn, subject, owner, request, timeout)
}

// ServeCalls calls [rpc.ServeOwner].
func ServeCalls[Request, Response any](
	ctx context.Context, conn *messaging.Conn, subject string,
	isOwner func(Request) bool, handle func(context.Context, Request) (Response, error),
) error {
	return rpc.ServeOwner(ctx, conn, subject, isOwner, handle)
}
