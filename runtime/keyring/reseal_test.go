package keyring

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const account = "111111111111"

type secret struct {
	ID      string `json:"id"`
	Sealed  string `json:"sealed"`
	Changes int    `json:"changes"`
	Padding string `json:"padding"`
}

func (*secret) Kind() string { return "secret" }

func (s *secret) Owner() (string, string) { return account, s.ID }

// rotated is an account whose secrets are sealed with a key that has been replaced.
type rotated struct {
	sealer  *seal.Sealer
	bucket  *kvstore.Bucket
	records *records.Records
}

func newRotated(t *testing.T, secrets, padding int) rotated {
	_, _, js := testkit.StartTestJetStream(t)
	file, sealer := newFile(t, nil)
	r := rotated{sealer: sealer, bucket: kvstore.Open(js, "spinifex-test")}
	r.records = records.New(records.Options{Bucket: r.bucket, Kinds: records.NewKinds(records.Of[secret](1))})
	var running errgroup.Group
	running.Go(func() error { return r.records.Run(t.Context()) })
	t.Cleanup(func() { _ = running.Wait() })
	for i := range secrets {
		text, err := sealer.Seal([]byte("secret"), "context")
		require.NoError(t, err)
		require.NoError(t, r.change(t.Context(), func(tx *records.Tx) {
			tx.Put(&secret{ID: strconv.Itoa(i), Sealed: text, Padding: strings.Repeat("p", padding)})
		}))
	}
	state := addKey(t, file, sealer.State())
	state.Current = state.Newest()
	require.NoError(t, file.Apply(state))
	return r
}

func (r rotated) change(ctx context.Context, edit func(*records.Tx)) error {
	_, err := records.Change(ctx, r.records, func(tx *records.Tx) (any, error) {
		edit(tx)
		return nil, nil
	}, account)
	return err
}

func (r rotated) reseal(ctx context.Context) (int, error) {
	return Reseal(ctx, r.sealer, []string{"KV_" + r.bucket.Name()}, func(string) *kvstore.Bucket { return r.bucket })
}

// check returns the sum of the secrets' Changes.
func (r rotated) check(t *testing.T, secrets int) (changes int) {
	snap, err := r.records.Read(t.Context(), account)
	require.NoError(t, err)
	require.Equal(t, secrets, snap.Len("secret"))
	for s := range records.Each[secret](snap) {
		id, _ := seal.SealedWith(s.Sealed)
		require.Equal(t, r.sealer.CurrentKeyID(), id)
		changes += s.Changes
	}
	return changes
}

func TestReseal_RarelyWritesTheMark(t *testing.T) {
	for _, c := range []struct{ secrets, padding, markWrites int }{{200, 0, 4}, {7, 600 << 10, 3}} {
		t.Run(fmt.Sprint(c.secrets), func(t *testing.T) {
			r := newRotated(t, c.secrets, c.padding)
			before, err := r.bucket.Get(t.Context(), account+".mark")
			require.NoError(t, err)
			changed, err := r.reseal(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.secrets, changed)
			after, err := r.bucket.Get(t.Context(), account+".mark")
			require.NoError(t, err)
			require.Equal(t, c.secrets+c.markWrites, int(after.Rev-before.Rev))
			r.check(t, c.secrets)
		})
	}
}

func TestReseal_KeepsConcurrentChanges(t *testing.T) {
	const secrets, changes = 200, 300
	r := newRotated(t, secrets, 0)
	var writer errgroup.Group
	writer.Go(func() error {
		for i := range changes {
			err := r.change(t.Context(), func(tx *records.Tx) {
				s := records.Edit[secret](tx, account, strconv.Itoa(i*7%secrets))
				s.Changes++
				tx.Put(s)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	changed, err := r.reseal(t.Context())
	require.NoError(t, writer.Wait())
	require.NoError(t, err)
	require.Equal(t, secrets, changed)
	require.Equal(t, changes, r.check(t, secrets))
}
