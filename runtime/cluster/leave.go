package cluster

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	// leaveSubject is where a node is told to leave its cluster, and a remaining node to remove the leaver's server.
	leaveSubject = "spinifex.cluster.leave"
	// LeaveTimeout bounds each request on leaveSubject.
	LeaveTimeout = 20 * time.Second
)

// LeaveRequest is sent to the process that runs the NATS server of node To.
type LeaveRequest struct {
	To string `json:"to"`
	// Remove is the member whose server To must remove. If it is nil, To itself leaves and stops.
	Remove *Member `json:"remove,omitempty"`
}

// ServeLeave serves the leave requests for a node until ctx ends. leave marks this node as having left the
// cluster; remove removes the NATS server of another member.
func ServeLeave(
	ctx context.Context, conn *messaging.Conn, nodeName string,
	leave func() error, remove func(context.Context, Member) error,
) error {
	isOwner := func(r LeaveRequest) bool { return r.To == nodeName }
	handle := func(ctx context.Context, r LeaveRequest) (rpc.None, error) {
		if r.Remove == nil {
			return rpc.None{}, leave()
		}
		return rpc.None{}, remove(ctx, *r.Remove)
	}
	return rpc.ServeOwner(ctx, conn, leaveSubject, isOwner, handle)
}

// SendLeaveRequest sends a request to the node that it names, and waits for the result.
func SendLeaveRequest(ctx context.Context, conn *messaging.Conn, request LeaveRequest) error {
	fault.Point(ctx, fault.Write)
	_, err := rpc.CallOwner[rpc.None](ctx, conn, leaveSubject, request.To, request, LeaveTimeout)
	return err
}
