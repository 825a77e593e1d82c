package keyadmin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckKeyFileDurable_InMemory(t *testing.T) {
	const tmpfs, other = "/dev/shm", "/proc"
	require.ErrorContains(t, checkKeyFileDurable(tmpfs, other), "a reboot would lose a new key")
	require.NoError(t, checkKeyFileDurable(tmpfs, tmpfs), "the store does not survive either")
	require.NoError(t, checkKeyFileDurable(other, other))
}
