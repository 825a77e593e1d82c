package testkit

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Must takes the results of a call and fails the test on an error: text := testkit.Must(os.ReadFile(name))(t).
func Must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}
