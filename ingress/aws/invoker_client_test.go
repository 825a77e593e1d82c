package awsingress

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/api/route53"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

func TestInvokeAsClient_KMSCallIsDirect(t *testing.T) {
	r := newInvokerRig(t)
	r.createRole(`"Effect":"Allow","Action":"kms:*","Resource":"*"`)
	var via []string
	op := aws.NewOperation(kms.Service, kms.OpCreateGrant, true, nil,
		func(ctx context.Context, call *aws.Call, _ *kms.CreateGrantRequest) (*kms.CreateGrantResponse, error) {
			via = call.Via
			kvstore.NoteWrite(ctx, nil)
			return &kms.CreateGrantResponse{}, nil
		})
	r.opts.Operations = func() []aws.Operation { return []aws.Operation{op} }
	as := aws.Identity{Service: callerName, SourceARN: sourceARN, Role: workerRole, SessionName: "job"}
	in := &kms.CreateGrantRequest{KeyId: new("key"), GranteePrincipal: new(workerRole), Operations: []string{"Decrypt"}}

	_, _, err := r.InvokeAsClient(t.Context(), as, kms.Service, kms.OpCreateGrant, in)
	require.NoError(t, err)
	assert.Empty(t, via)
	require.Len(t, r.events, 1)
	assert.Equal(t, callerName, r.events[0].InvokedBy)

	_, err = r.Invoke(t.Context(), as, kms.Service, kms.OpCreateGrant, in)
	require.NoError(t, err)
	assert.Equal(t, []string{callerName}, via, "a service's own use of a key")
}

func TestInvokeAsClient_MarksWhatWasNotDispatched(t *testing.T) {
	r := newInvokerRig(t)
	as := aws.Identity{Service: callerName, SourceARN: sourceARN, Role: workerRole, SessionName: "job"}
	create := func(name string) error {
		in := &route53.CreateHostedZoneRequest{Name: &name, CallerReference: &name}
		_, _, err := r.InvokeAsClient(t.Context(), as, "route53", "CreateHostedZone", in)
		return err
	}
	assert.ErrorIs(t, create("a.test"), aws.ErrNotDispatched, "the role cannot be assumed")
	r.createRole(`"Effect":"Allow","Action":"route53:*","Resource":"*"`)
	assert.ErrorIs(t, create(strings.Repeat("a", 2000)), aws.ErrNotDispatched, "the authorization fails")
	require.NoError(t, create("a.test"))

	r.overQuota = aws.Unavailable("try again")
	err := create("b.test")
	require.ErrorIs(t, err, r.overQuota)
	assert.NotErrorIs(t, err, aws.ErrNotDispatched)

	// A handler may return this error after it has had an effect.
	as.Role += "2"
	err = r.create(t.Context(), as, "c.test")
	require.Error(t, err)
	assert.NotErrorIs(t, err, aws.ErrNotDispatched)
}
