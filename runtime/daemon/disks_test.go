package daemon

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	route53api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	sqsapi "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status"
)

func TestDisksGuard_Full(t *testing.T) {
	var operations []aws.Operation
	done := func(context.Context, *aws.Call, any) (any, error) { return "done", nil }
	names := []string{
		"CreateUser", "DeleteUser", "GetUser", "ChangeResourceRecordSets", "UntagUser", "TerminateInstances",
		"Invoke", "ReceiveMessage", "ChangeMessageVisibility",
	}
	for _, name := range names {
		operations = append(operations, aws.Operation{Name: name, Mutating: name != "GetUser", Handler: done})
	}
	changes := func(actions ...string) any {
		in := &route53api.ChangeResourceRecordSetsRequest{ChangeBatch: &route53api.ChangeBatch{}}
		for _, a := range actions {
			in.ChangeBatch.Changes = append(in.ChangeBatch.Changes, route53api.Change{Action: new(a)})
		}
		return in
	}
	disk := node.Disk{Size: 100 << 20, Free: 1 << 20, Reserve: 10 << 20, Held: 10 << 20} // only its reserve is left
	released := 0
	d := &disks{standalone: true, local: func() node.Disk { return disk }, makeRoom: func() { released++ }}
	guarded := map[string]aws.Operation{}
	for _, op := range d.guard(operations) {
		guarded[op.Name] = op
	}
	call := func(operation string, in any) string {
		out, err := guarded[operation].Handler(t.Context(), nil, in)
		if failed, ok := err.(*aws.Error); ok {
			assert.Less(t, failed.Status, 500, "clients would try again for minutes before they tell")
			return failed.Code
		}
		return out.(string)
	}
	assert.Equal(t, "InsufficientCapacity", call("CreateUser", nil))
	assert.Equal(t, "InsufficientCapacity", call("ChangeResourceRecordSets", changes("DELETE", "CREATE")))
	assert.Equal(t, "done", call("ChangeResourceRecordSets", changes("DELETE", "DELETE")))
	assert.Equal(t, "done", call("DeleteUser", nil))
	assert.Equal(t, "done", call("UntagUser", nil))
	assert.Equal(t, "done", call("TerminateInstances", nil))
	assert.Equal(t, "done", call("GetUser", nil))
	assert.Equal(t, "done", call("Invoke", nil))
	assert.Equal(t, "done", call("ReceiveMessage", &sqsapi.ReceiveMessageRequest{}))
	assert.Equal(t, "done", call("ChangeMessageVisibility", &sqsapi.ChangeMessageVisibilityRequest{}))
	assert.Equal(t, 4, released, "only deletions use the reserve")
	disk = node.Disk{Size: 100 << 20, Free: 50 << 20, Reserve: 10 << 20}
	assert.Equal(t, "done", call("CreateUser", nil))
}

func TestAuditLogLimit(t *testing.T) {
	disk := func(size int64) status.NodeStatus { return status.NodeStatus{Disk: &node.Disk{Size: size}} }
	assert.EqualValues(t, 5<<20, auditLogLimit([]status.NodeStatus{disk(1 << 40), disk(100 << 20), {}}))
	assert.EqualValues(t, 1<<30, auditLogLimit([]status.NodeStatus{disk(1 << 40)}))
	assert.EqualValues(t, 1<<30, auditLogLimit(nil))
}
