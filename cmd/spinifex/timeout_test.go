package main

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRunWithin_StatesTheLimitOnce(t *testing.T) {
	for want, work := range map[string]func(context.Context) error{
		"timed out after 3s; try again (call n1: context deadline exceeded)": func(ctx context.Context) error {
			<-ctx.Done()
			return fmt.Errorf("call n1: %w", ctx.Err())
		},
		"wait for n1: timed out after 3s; try again": func(ctx context.Context) error {
			<-ctx.Done()
			return fmt.Errorf("wait for n1: %w", context.Cause(ctx))
		},
		"no such disk": func(context.Context) error { return errors.New("no such disk") },
	} {
		synctest.Test(t, func(t *testing.T) {
			assert.EqualError(t, runWithin(t.Context(), 3*time.Second, "try again", work), want)
		})
	}
}

func TestRunWithin_KeepsLateResults(t *testing.T) {
	for _, result := range []error{nil, failed(errors.New("interrupted"))} {
		synctest.Test(t, func(t *testing.T) {
			err := runWithin(t.Context(), time.Second, "", func(ctx context.Context) error {
				<-ctx.Done()
				return result
			})
			assert.ErrorIs(t, err, result)
		})
	}
}
