package store_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/store"
)

// fillingLog can leave one append without a response, and is full from then on.
type fillingLog struct {
	memory
	armed, full atomic.Bool
	// stores says whether that append is in the log.
	stores bool
}

func (l *fillingLog) Append(ctx context.Context, after uint64, data []byte) (bool, error) {
	switch {
	case l.full.Load():
		return false, store.ErrNoSpace
	case !l.armed.Swap(false):
		return l.memory.Append(ctx, after, data)
	case l.stores:
		_, _ = l.memory.Append(ctx, after, data)
	}
	l.full.Store(true)
	return false, errors.New("no response")
}

func TestWrite_FullAfterLostResponse(t *testing.T) {
	for _, stored := range []bool{true, false} {
		t.Run(fmt.Sprint("stored=", stored), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := &fillingLog{stores: stored}
				s := start(t, log, small)
				log.armed.Store(true)
				_, err := s.Write(t.Context(), store.Write{Key: "/doubtful"})
				assert.Equal(t, stored, err == nil, "error: %v", err)
				assert.NotErrorIs(t, err, store.ErrNoSpace, "that would promise that nothing is written")
				_, found := s.at(0)["/doubtful"]
				assert.Equal(t, stored, found)

				_, err = s.Write(t.Context(), store.Write{Key: "/refused"})
				require.ErrorIs(t, err, store.ErrNoSpace)
				log.full.Store(false)
				s.put("/later", "x", 0)
			})
		})
	}
}
