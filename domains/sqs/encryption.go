package sqs

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// The first byte of a payload is its format. The engine encrypts every payload again, under the cloud's sealing key.
const (
	// formatPlain is followed by the content.
	formatPlain = 1
	// formatKMS is followed by two fields, the ARN of the queue that the message was sent to and the encrypted data
	// key, and then by the content in AES-256-GCM. The ARN lets a dead-letter queue's consumer decrypt the data key.
	formatKMS = 2
)

const (
	contextKey    = "aws:sqs:arn"
	maxCachedKeys = 20_000
)

// dataKey is a decrypted data key.
type dataKey struct {
	// header is the beginning of the payloads that the key encrypts.
	header  []byte
	aead    cipher.AEAD
	fetched time.Time
	// expires is when the key leaves memory. A reuse period that is shortened later makes it unusable earlier.
	expires time.Time
}

// pack returns the payload of a message. A nil key leaves it to the engine's encryption alone.
func (k *dataKey) pack(c *content) []byte {
	if k == nil {
		return c.appendTo([]byte{formatPlain})
	}
	plain := c.appendTo(nil)
	payload := append(make([]byte, 0, len(k.header)+len(plain)+k.aead.Overhead()), k.header...)
	return k.aead.Seal(payload, nil, plain, nil)
}

// keyUser identifies a caller for whom KMS has released a key. Another caller must pass KMS's checks itself.
type keyUser struct {
	account, principal, accessKey, sourceARN string
	needsPolicy                              bool
}

func keyUserOf(call *aws.Call) keyUser {
	user := keyUser{
		account: call.Account, principal: call.Principal, sourceARN: call.SourceARN, needsPolicy: call.NeedsPolicy,
	}
	if call.Key != nil {
		user.accessKey = call.Key.ID
	}
	return user
}

// cacheKey finds a sender's key by storeID and kmsKey, and a receiver's by header.
type cacheKey struct {
	user                    keyUser
	storeID, kmsKey, header string
}

// dataKeys gets data keys from KMS and keeps them for their queue's reuse period. It is safe for concurrent use.
type dataKeys struct {
	kms    kmsapi.Keys
	region string

	mu     sync.Mutex
	cached map[cacheKey]*dataKey
}

func newDataKeys(kms kmsapi.Keys, region string) *dataKeys {
	return &dataKeys{kms: kms, region: region, cached: map[cacheKey]*dataKey{}}
}

func (d *dataKeys) lookup(id cacheKey, q *queue) *dataKey {
	d.mu.Lock()
	defer d.mu.Unlock()
	if key := d.cached[id]; key != nil && time.Since(key.fetched) < seconds(q.Settings.KeyReuse) {
		return key
	}
	return nil
}

func (d *dataKeys) remember(id cacheKey, key *dataKey) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for other := range d.cached {
		if len(d.cached) < maxCachedKeys {
			break
		}
		delete(d.cached, other)
	}
	d.cached[id] = key
}

// forgetExpired removes the keys whose reuse period has ended from memory.
func (d *dataKeys) forgetExpired(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.cached, func(_ cacheKey, key *dataKey) bool { return now.After(key.expires) })
}

// forSending returns the caller's current data key for a queue, or nil if the queue has no KMS key. As in AWS, a sender
// needs kms:GenerateDataKey and kms:Decrypt.
func (d *dataKeys) forSending(ctx context.Context, call *aws.Call, q *queue) (*dataKey, error) {
	if q.Settings.KMSKey == "" {
		return nil, nil
	}
	id := cacheKey{user: keyUserOf(call), storeID: q.StoreID, kmsKey: q.Settings.KMSKey}
	if key := d.lookup(id, q); key != nil {
		return key, nil
	}
	arn := queueARN(d.region, q.Account, q.Name)
	generated, err := d.kms.GenerateDataKey(ctx, asCaller(call), d.keyID(call, q), kmsapi.Context{contextKey: arn})
	if err != nil {
		return nil, keyError(err)
	}
	header := appendField(appendField([]byte{formatKMS}, arn), string(generated.Ciphertext))
	key, _, err := d.forPayload(ctx, call, q, header)
	if err != nil {
		return nil, err
	}
	d.remember(id, key)
	return key, nil
}

// keyID returns the queue's key in a form that names the same key for a caller from another account.
func (d *dataKeys) keyID(call *aws.Call, q *queue) string {
	id := q.Settings.KMSKey
	if call.Account == q.Account || strings.HasPrefix(id, "arn:") {
		return id
	}
	if !strings.HasPrefix(id, "alias/") {
		id = "key/" + id
	}
	return aws.ARN{Service: "kms", Region: d.region, Account: q.Account, Resource: id}.String()
}

// forPayload returns the key that a payload of formatKMS names, and the ciphertext after its header.
func (d *dataKeys) forPayload(
	ctx context.Context, call *aws.Call, q *queue, payload []byte,
) (key *dataKey, ciphertext []byte, err error) {
	arn, rest, hasARN := cutField(payload[1:])
	encryptedKey, ciphertext, hasKey := cutField(rest)
	if !hasARN || !hasKey {
		return nil, nil, errDamagedMessage
	}
	id := cacheKey{user: keyUserOf(call), header: string(payload[:len(payload)-len(ciphertext)])}
	if key := d.lookup(id, q); key != nil {
		return key, ciphertext, nil
	}
	now := time.Now()
	secret, err := d.kms.Decrypt(ctx, asCaller(call), encryptedKey, kmsapi.Context{contextKey: string(arn)})
	if err != nil {
		return nil, nil, keyError(err)
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, nil, err
	}
	key = &dataKey{header: []byte(id.header), aead: aead, fetched: now, expires: now.Add(seconds(q.Settings.KeyReuse))}
	d.remember(id, key)
	return key, ciphertext, nil
}

// unpack returns the content of a payload. If a KMS key protects it, the caller needs kms:Decrypt.
func (d *dataKeys) unpack(ctx context.Context, call *aws.Call, q *queue, payload []byte) (*content, error) {
	if len(payload) == 0 || payload[0] != formatPlain && payload[0] != formatKMS {
		return nil, errDamagedMessage
	}
	if payload[0] == formatPlain {
		return decodeContent(payload[1:])
	}
	key, ciphertext, err := d.forPayload(ctx, call, q, payload)
	if err != nil {
		return nil, err
	}
	plain, err := key.aead.Open(nil, nil, ciphertext, nil)
	if err != nil {
		return nil, errDamagedMessage
	}
	return decodeContent(plain)
}

func asCaller(call *aws.Call) aws.Identity {
	return aws.Identity{Service: servicePrincipal, Caller: call}
}
