package container

import (
	"crypto/cipher"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/sys/unix"
)

const (
	// LogKeyFile is in the directory of a container whose log is encrypted. It links to the key, which is not on disk.
	LogKeyFile = "log.key"
	// EncryptedTag follows the tag F or P of a log line whose text is encrypted.
	EncryptedTag = "E"
	// LogKeySize is the length of a log's key in bytes.
	LogKeySize = chacha20poly1305.KeySize
)

// LogCipher encrypts the text of log lines, each on its own. Its nonces are long enough to be random.
type LogCipher struct{ aead cipher.AEAD }

// NewLogCipher returns the cipher for a key of LogKeySize bytes.
func NewLogCipher(key []byte) (*LogCipher, error) {
	aead, err := chacha20poly1305.NewX(key)
	if err != nil {
		return nil, fmt.Errorf("the key of a container's log: %w", err)
	}
	return &LogCipher{aead}, nil
}

// LoadLogCipher returns the cipher for the log in a container's directory, or nil if that log is not encrypted.
func LoadLogCipher(dir string) (*LogCipher, error) {
	file := path.Join(dir, LogKeyFile)
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	key, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read the key of a container's log: %w", err)
	}
	return NewLogCipher(key)
}

// Encrypt returns text encrypted, in base64.
func (c *LogCipher) Encrypt(text []byte) []byte {
	nonce := make([]byte, c.aead.NonceSize(), c.aead.NonceSize()+len(text)+c.aead.Overhead())
	fillRandom(nonce)
	return base64.RawStdEncoding.AppendEncode(nil, c.aead.Seal(nonce, nonce, text, nil))
}

// fillRandom replaces crypto/rand.Read, whose import would slow the start of shims (see shim/early). It too crashes if
// the kernel gives no random bytes, because a repeated nonce would reveal the text.
func fillRandom(buffer []byte) {
	for len(buffer) > 0 {
		n, err := unix.Getrandom(buffer, 0)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			panic(fmt.Errorf("read random bytes: %w", err))
		}
		buffer = buffer[n:]
	}
}

// Decrypt reverses Encrypt.
func (c *LogCipher) Decrypt(encoded string) ([]byte, error) {
	data, err := base64.RawStdEncoding.DecodeString(encoded)
	size := c.aead.NonceSize()
	if err != nil || len(data) < size {
		return nil, errors.New("the encrypted text is damaged")
	}
	return c.aead.Open(nil, data[:size], data[size:], nil)
}
