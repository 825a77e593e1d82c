package iamapi

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strconv"
)

// Prefixes of access key ids.
const (
	PrefixUser    = "AKIA" // a long-lived key of a user
	PrefixSession = "ASIA" // a key of a session
)

// accountShift is where the account id stands in the first eight bytes of an access key id's random part: behind
// one bit that is set, as in the key ids of AWS.
const accountShift = 23

// NewAccessKeyID returns a prefix and 16 characters that hold the account id and 39 random bits.
func NewAccessKeyID(prefix, account string) (string, error) {
	number, err := strconv.ParseUint(account, 10, 40)
	if err != nil {
		return "", fmt.Errorf("generate access key ID: invalid account %q: %w", account, err)
	}
	var b [10]byte
	if _, err := rand.Read(b[:]); err != nil {
		return "", fmt.Errorf("generate access key ID: %w", err)
	}
	random := binary.BigEndian.Uint64(b[:]) & (1<<accountShift - 1)
	binary.BigEndian.PutUint64(b[:], 1<<63|number<<accountShift|random)
	return prefix + base32.StdEncoding.EncodeToString(b[:]), nil
}

// AccountOf returns the account in an access key id. ok is false where it holds none.
func AccountOf(accessKeyID string) (account string, ok bool) {
	if len(accessKeyID) != 20 {
		return "", false
	}
	b, err := base32.StdEncoding.DecodeString(accessKeyID[4:])
	if err != nil || b[0]&0x80 == 0 {
		return "", false
	}
	number := binary.BigEndian.Uint64(b) >> accountShift & (1<<40 - 1)
	if number > 999_999_999_999 {
		return "", false
	}
	return fmt.Sprintf("%012d", number), true
}

// NewSecret returns a secret access key: 40 characters, 240 random bits.
func NewSecret() (string, error) {
	random := make([]byte, 30)
	if _, err := rand.Read(random); err != nil {
		return "", fmt.Errorf("generate secret: %w", err)
	}
	return base64.StdEncoding.EncodeToString(random), nil
}
