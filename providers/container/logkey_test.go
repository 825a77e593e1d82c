package container

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLogCipher_FreshNonces(t *testing.T) {
	cipher, err := NewLogCipher(make([]byte, LogKeySize))
	require.NoError(t, err)
	line := []byte("the same line")
	encrypted := cipher.Encrypt(line)
	assert.NotEqual(t, encrypted, cipher.Encrypt(line))

	decrypted, err := cipher.Decrypt(string(encrypted))
	require.NoError(t, err)
	assert.Equal(t, line, decrypted)
}
