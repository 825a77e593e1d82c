package queuelog

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/seal"
)

const (
	receiptContentBytes = 20
	receiptMACBytes     = 16
)

// tokens derives the message IDs and receipt handles that clients see. Every daemon derives the same ones.
type tokens struct {
	ids        cipher.Block
	receiptKey []byte
}

func newTokens(sealer *seal.Sealer) (tokens, error) {
	idKey, err := sealer.Derive("sqs message ids")
	if err != nil {
		return tokens{}, err
	}
	receiptKey, err := sealer.Derive("sqs receipt handles")
	if err != nil {
		return tokens{}, err
	}
	ids, err := aes.NewCipher(idKey)
	return tokens{ids: ids, receiptKey: receiptKey}, err
}

// messageID encrypts a message's number into a UUID, so that the ID needs no storage.
func (t tokens) messageID(account string, number uint64) string {
	b := make([]byte, aes.BlockSize)
	binary.BigEndian.PutUint64(b, number)
	b[8] = byte(logOf(account))
	t.ids.Encrypt(b, b)
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func (t tokens) receiptMAC(key queueKey, content []byte) []byte {
	mac := hmac.New(sha256.New, t.receiptKey)
	mac.Write(appendText(appendText(nil, key.account), key.id))
	mac.Write(content)
	return mac.Sum(nil)[:receiptMACBytes]
}

func (t tokens) handle(key queueKey, r receipt) string {
	// The first byte of a number is small, so a handle never starts with "-", which a CLI would take for a flag.
	b := binary.BigEndian.AppendUint64(nil, r.number)
	b = binary.BigEndian.AppendUint32(b, r.receives)
	b = binary.BigEndian.AppendUint64(b, uint64(r.receivedAt))
	return base64.RawURLEncoding.EncodeToString(append(b, t.receiptMAC(key, b)...))
}

func (t tokens) parseHandle(key queueKey, handle string) (receipt, error) {
	b, err := base64.RawURLEncoding.DecodeString(handle)
	if err != nil || len(b) != receiptContentBytes+receiptMACBytes {
		return receipt{}, ErrInvalidReceipt
	}
	if !hmac.Equal(b[receiptContentBytes:], t.receiptMAC(key, b[:receiptContentBytes])) {
		return receipt{}, ErrInvalidReceipt
	}
	return receipt{
		number:     binary.BigEndian.Uint64(b),
		receives:   binary.BigEndian.Uint32(b[8:]),
		receivedAt: int64(binary.BigEndian.Uint64(b[12:])),
	}, nil
}
