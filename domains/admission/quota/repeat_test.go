package quota

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

type toyRequest struct{ ClientToken *string }

// No reconciler runs here, so nothing corrects a counter that is too high.
func TestGate_RetryWithClientToken(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		g := newCloud(t).gateway(func(d *Deps) { d.Limits = map[string]int64{"toys.toys": 2} })
		toys := g.open("spinifex-toys")
		op := createToy(10)
		op.Handler = func(ctx context.Context, call *aws.Call, in any) (any, error) {
			key := call.Account + ".toy." + *in.(*toyRequest).ClientToken
			_, err := toys.Get(ctx, key)
			if errors.Is(err, kvstore.ErrNotFound) {
				_, err = toys.Create(ctx, key, []byte("10"))
			}
			return key, err
		}
		gate := g.Gate(daemon(func(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
			return op.Handler(ctx, call, in)
		}))
		create := func(token string) (any, error) {
			return gate.Call(t.Context(), call(alice), op, &toyRequest{&token})
		}

		for i, token := range []string{"a", "a", "b", "a", "b"} {
			out, err := create(token)
			require.NoError(t, err, "call %d", i)
			assert.Equal(t, alice+".toy."+token, out)
		}
		_, err := create("c")
		assert.Equal(t, "TooManyToys", code(err))

		require.NoError(t, toys.Delete(t.Context(), alice+".toy.a"))
		_, err = create("a")
		assert.Equal(t, "TooManyToys", code(err), "the token of a deleted toy gives no room")
		left, err := toys.Heads(t.Context(), alice+".toy.")
		require.NoError(t, err)
		assert.Len(t, left, 1)
		line := g.line(t, alice, "toys.toys")
		assert.EqualValues(t, 2, line.Used)
		assert.Zero(t, line.Reserved)
	})
}

func TestGate_RepeatFails(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		upgraded := false
		g := newCloud(t).gateway(func(d *Deps) {
			d.Limits = map[string]int64{"toys.toys": 0}
			d.FormatEnabled = func(formats.Feature) bool { return upgraded }
		})
		for name, c := range map[string]struct {
			err  error
			want string
		}{
			"other parameters":  {aws.Errorf("IdempotentParameterMismatch", "no"), "TooManyToys"},
			"no capacity":       {&aws.Error{Code: "InsufficientCapacity", Status: 500}, "TooManyToys"},
			"an older daemon":   {aws.Unavailable("no").WithCause(messaging.ErrNoResponder), "TooManyToys"},
			"no daemon":         {aws.Unavailable("no").WithCause(messaging.ErrNoResponder), "ServiceUnavailable"},
			"a stopping daemon": {aws.Unavailable("no").WithCause(messaging.ErrRefused), "ServiceUnavailable"},
			"store unavailable": {aws.Unavailable("no"), "ServiceUnavailable"},
		} {
			upgraded = name == "no daemon"
			gate := g.Gate(daemon(func(_ context.Context, _ *aws.Call, op aws.Operation, _ any) (any, error) {
				assert.Equal(t, "RepeatCreateToy", op.Name)
				return nil, c.err
			}))
			_, err := gate.Call(t.Context(), call(alice), createToy(10), &toyRequest{new("a")})
			assert.Equal(t, c.want, code(err), name)
		}
	})
}
