package objectstore

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// script returns its steps one after the other.
type script [][]string

func (s *script) next(visit func(string)) {
	for _, key := range (*s)[0] {
		visit(key)
	}
	*s = (*s)[1:]
}

func (s *script) List(_ context.Context, _ string, visit func(Info) error) error {
	s.next(func(key string) { _ = visit(Info{Key: key}) })
	return nil
}

func TestMissing_IgnoresConcurrentChanges(t *testing.T) {
	listings := script{{"t/kept"}, {"t/kept", "t/new"}}
	records := script{
		{"t/kept", "t/new", "t/deleted", "t/lost"},
		{"t/kept", "t/new", "t/newer", "t/lost", "t/lost"},
	}
	owner := Owner{Prefix: "t/", Named: func(_ context.Context, keep func(string)) error {
		records.next(keep)
		return ErrNotFound // t/lost is a manifest
	}}
	var missing []string
	collect := func(ref Reference) { missing = append(missing, ref.Key) }
	require.NoError(t, Missing(t.Context(), &listings, owner, collect))
	assert.Equal(t, []string{"t/lost"}, missing)
}
