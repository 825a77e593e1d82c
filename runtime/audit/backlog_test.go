package audit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

func TestBacklog_StoreUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(20 * time.Second)
		written := make(chan string)
		backlog := NewBacklog(func(_ context.Context, e auditlog.Event) error {
			if time.Now().Before(back) || e.ID == "rejected" {
				return errors.New("no response from stream")
			}
			written <- e.ID
			return nil
		}, slog.New(slog.DiscardHandler))

		require.ErrorContains(t, backlog.Append(t.Context(), auditlog.Event{ID: "rejected"}), "will be retried")
		for i := 1; i < maxBacklog; i++ {
			require.ErrorContains(t, backlog.Append(t.Context(), auditlog.Event{ID: fmt.Sprint(i)}), "will be retried")
		}
		require.ErrorContains(t, backlog.Append(t.Context(), auditlog.Event{ID: "extra"}), "will not be retried")

		go func() { _ = backlog.Run(t.Context()) }()
		for i := 1; i < maxBacklog; i++ {
			require.Equal(t, fmt.Sprint(i), <-written)
		}
	})
}

func TestBacklog_AppendUnlessBehind(t *testing.T) {
	attempts := 0
	backlog := NewBacklog(func(context.Context, auditlog.Event) error {
		attempts++
		return errors.New("no response from stream")
	}, slog.New(slog.DiscardHandler))
	for range 3 {
		require.ErrorContains(t, backlog.AppendUnlessBehind(t.Context(), auditlog.Event{}), "will be retried")
	}
	require.Equal(t, 1, attempts)
	require.Len(t, backlog.waiting, 3)
}
