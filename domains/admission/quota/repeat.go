package quota

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"sync/atomic"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/writecheck"
)

// RepeatPrefix and an operation's name form the name of its variant that cannot write. A flag in the call would not do:
// a daemon of an older release would ignore it, and create the resource.
const RepeatPrefix = "Repeat"

// repeatRelease is a format of the first release that serves those variants.
const repeatRelease = formats.StackOperations

// errOverQuota is no client error, because handlers undo their earlier steps after those.
var errOverQuota = errors.New("the call exceeds a quota and must not write")

// RepeatOperations returns the operations that a daemon must serve, in addition to its own, for the gateways' gates.
func RepeatOperations(operations []aws.Operation) []aws.Operation {
	var repeats []aws.Operation
	for _, op := range operations {
		mayUseQuota := op.QuotaUse != nil || op.Prepare != nil || op.Plan != nil
		if op.Mutating && mayUseQuota && clientToken(op.NewInput()).IsValid() {
			repeats = append(repeats, withoutWrites(op))
		}
	}
	return repeats
}

// withoutWrites returns a variant of op that succeeds only if the handler has nothing to write.
func withoutWrites(op aws.Operation) aws.Operation {
	handler := op.Handler
	op.Name = RepeatPrefix + op.Name
	op.Handler = func(ctx context.Context, call *aws.Call, in any) (any, error) {
		var rejected atomic.Bool
		// A leader's writes share batches, which are sent without the caller's condition.
		ctx = writecheck.With(kvstore.WithoutLeader(ctx), func(bucket string) error {
			if bucket == "" || bucket == kvstore.SyncBucket { // a change that is yet to be decided, or a lock
				return nil
			}
			rejected.Store(true)
			return errOverQuota
		})
		out, err := handler(ctx, call, in)
		if err != nil && rejected.Load() {
			return nil, aws.Errorf("NotARepeat", "The call does not repeat an earlier one.")
		}
		return out, err
	}
	return op
}

// repeat returns the result of the earlier call that a call beyond a limit repeats, or else the denial.
func (g *Gate) repeat(ctx context.Context, call *aws.Call, op aws.Operation, in any, denial error) (any, error) {
	out, err := g.next.Call(ctx, call, withoutWrites(op), in)
	// Daemons of older releases do not serve the operation.
	servedByNone := errors.Is(err, messaging.ErrNoResponder) && !errors.Is(err, messaging.ErrRefused)
	onlyOlderDaemons := servedByNone && !g.s.deps.FormatEnabled(repeatRelease)
	if err == nil || isUnavailable(err) && !onlyOlderDaemons {
		return out, err
	}
	return nil, denial
}

// isUnavailable reports whether a call failed without a decision, so that the client should try again.
func isUnavailable(err error) bool {
	failed, ok := errors.AsType[*aws.Error](err)
	return ok && failed.Status == http.StatusServiceUnavailable || errors.Is(err, kvsync.ErrUnavailable)
}

func isClientError(err error) bool {
	failed, ok := errors.AsType[*aws.Error](err)
	return ok && failed.Status < http.StatusInternalServerError
}

// clientToken returns the input's member for an idempotency token, or the zero Value if it has none.
func clientToken(in any) reflect.Value {
	input := reflect.Indirect(reflect.ValueOf(in))
	if input.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	for _, name := range []string{"ClientToken", "ClientRequestToken", "CallerReference", "CreatorRequestId"} {
		if member := input.FieldByName(name); member.IsValid() {
			return member
		}
	}
	return reflect.Value{}
}

func hasClientToken(in any) bool {
	member := clientToken(in)
	return member.IsValid() && !member.IsZero()
}
